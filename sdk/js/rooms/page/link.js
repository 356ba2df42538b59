import { CallError, Refusal } from "../shared/errors.js";
import { checkJSON } from "../shared/json.js";
import { apply } from "../shared/patch.js";
import { INTERNAL, JOIN_FAILED, MAX_CALL, REFUSED, TRY_LATER, WINDOW } from "../shared/protocol.js";
/** @import { WaitReason } from "@trunkline/client" */
/** @import { Down, Reply, Up } from "../shared/protocol.js" */
/** @import { Snapshot } from "../shared/types.js" */

/**
 * A session in a room, which sends reliable messages.
 * @typedef {object} Connection
 * @property {(data: string | Uint8Array, how?: { unreliable: boolean }) => unknown} send
 * @property {() => Promise<void>} close
 * @property {string} [status]
 * @property {number} [buffered]
 * @property {Up["frames"]} [frames] is set if it can decode a real-time room's frames
 * @property {(name: string, value: unknown) => boolean} [input] sends an input, or returns false if the name is not one
 */
/**
 * Gets the events of a session.
 * @typedef {Pick<Link, "receive" | "handle" | "sync" | "noteConnection" | "end" | "snapshot" | "isClosing">} Listener
 */
/** Starts a session, and tells the link of its events. @typedef {(link: Link) => Connection} Dial */
/**
 * The version that a page expects of a kind, and the listener for later ones. The first room sets the version, unless the page has.
 * @typedef {{ version?: number, onNewVersion?: (version: number) => void }} Expectation
 */
/**
 * A page's call that awaits its reply. Its number `n` is 0 until the call is sent. `json` has its name and input.
 * @typedef {{ n: number, call: string, json: string, resolve(value: unknown): void, reject(error: Error): void, next?: OpenCall }} OpenCall
 */

const CLOSE_MS = 5000;
/** Stands for the number of a sync that awaits the first connection. */
const UNSENT = -1;
/** The bytes of MAX_CALL that are reserved for a message's fields other than its call and input. */
const ENVELOPE = 240;
/** A page confirms its replies with its next call, when it closes, or after IDLE_MS. It confirms a message over LARGE_MESSAGE immediately. */
const IDLE_MS = 2000, LARGE_MESSAGE = 1024;

/** A page's side of one session in a typed room. It sends calls, matches their replies, patches the view, and passes on events. */
export class Link {
  /** The room as the page sees it. Each change replaces the whole object. @type {Snapshot} */
  snapshot = { state: undefined, status: "connecting", waiting: undefined, error: undefined };
  #page = (Math.random().toString(36) + Math.random().toString(36)).replaceAll("0.", "");
  #dial;
  #expected;
  /** @type {Connection | undefined} */
  #connection;
  /** The unanswered calls that have left the backlog or bypassed it, in the order in which they are sent. @type {OpenCall[]} */
  #calls = [];
  /** Its `next` begins the backlog, which is a linked list because `shift` takes linear time on a long array. @type {{ next?: OpenCall }} */
  #head = {};
  #tail = this.#head;
  #lastNumber = 0;
  /** The last number that `#confirm` has confirmed. */
  #confirmed = 0;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #idleTimer;
  /** Distinguishes the room from deleted ones of the same name. It is undefined until the room has answered. @type {string | undefined} */
  #incarnation;
  /** The number of the sync whose answer the page waits for, or 0. Patches and replies are ignored until that answer arrives. */
  #awaitedSync = 0;
  #isConnected = false;
  #isOutdated = false;
  #viewFailed = false;
  /** Lasts until the room's next message, because a node accepts each retry before `join` runs. */
  #joinFailed = false;
  /** @type {WaitReason | undefined} */
  #sessionWaiting;
  /** @type {Promise<void> | undefined} */
  #closing;
  /** @type {(() => void) | undefined} */
  #onIdle;
  /** The listeners of each event, and those of the snapshot under "". @type {Map<string, Set<(data?: any) => void>>} */
  #listeners = new Map();
  /** @type {{ resolve(view: unknown): void, reject(error: Error): void } | undefined} */
  #join;
  joined = new Promise((resolve, reject) => this.#join = { resolve, reject });

  /** @param {Dial} dial @param {Expectation} expected */
  constructor(dial, expected) {
    this.#dial = dial;
    this.#expected = expected;
    this.joined.catch(() => {}); // the snapshot has the error too
  }

  get isClosing() {
    return Boolean(this.#closing) || this.snapshot.status === "closed";
  }

  open() {
    if (this.#connection) return;
    this.#connection = this.#dial(this);
    this.sync();
  }

  /** @param {string} event @param {(data?: any) => void} listener */
  on(event, listener) {
    const listeners = this.#listeners.get(event) ?? new Set();
    this.#listeners.set(event, listeners.add(listener));
    return () => void listeners.delete(listener);
  }

  /** @param {string} call @param {unknown} value @returns {Promise<unknown>} */
  call(call, value) {
    if (this.#connection?.input?.(call, value)) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const json = JSON.stringify({ call, input: checkJSON(value, "input") });
      if (new TextEncoder().encode(json).length > MAX_CALL - ENVELOPE) throw new RangeError("input exceeds 256 KiB");
      if (this.isClosing) throw notSent(call, this.snapshot.error);

      /** @type {OpenCall} */
      const open = { n: 0, call, json, resolve, reject };
      // Calls that await the first view must not block the `create` that leads to it.
      if (call === "create" && this.snapshot.state === undefined) this.#calls.push(open);
      else this.#tail = this.#tail.next = open;
      this.#sendCalls();
    });
  }

  close() {
    return this.#closing ??= this.#close();
  }

  /** Asks the room for the whole view and the stored replies, and ignores patches until they come. Call it when messages may be missing. */
  sync() {
    // A session delivers its queued messages before it closes, so an early sync would join a room that the page has closed.
    this.#awaitedSync = this.#connection?.status === "connecting" ? UNSENT : this.#sendNumbered();
  }

  /** @param {string | Uint8Array} text a message of the room, which converts to a string */
  receive(text) {
    this.handle(JSON.parse(/** @type {string} */ (text)), text.length);
  }

  /** @param {Down} message @param {number} [size] of its text */
  handle({ sync = 0, version = 0, latest = version, life, deleted, viewFailed, view, patches = [], events = [], replies = [] }, size = 0) {
    if (this.snapshot.status === "closed") return;
    const isValid = sync === this.#awaitedSync; // either the awaited answer, or an ordinary message while none is awaited
    if (isValid && sync) {
      this.#awaitedSync = 0;
      this.#incarnation = life;
      this.#expected.version ??= version;
      this.#isOutdated = version !== this.#expected.version;
      if (latest > this.#expected.version) queueMicrotask(() => this.#expected.onNewVersion?.(latest));
    }

    this.#joinFailed = false;
    this.#viewFailed = viewFailed ?? (this.#viewFailed && !sync);
    if (isValid) this.#show(view, patches);
    else this.#update();
    if (!this.#isOutdated) for (const event of events) this.#emit(...event);
    if (!isValid) return;

    this.#settle(replies, sync);
    if (deleted) this.#endAsDeleted();
    else this.#sendCalls();
    if (this.#calls.length || this.#head.next) return;

    if (replies.length && size > LARGE_MESSAGE) this.#send({ settled: this.#lastNumber });
    this.#onIdle?.();
    if (this.isClosing || !replies.length && !sync) return;
    clearTimeout(this.#idleTimer);
    this.#idleTimer = setTimeout(() => this.#confirm(), IDLE_MS);
  }

  /** @param {boolean} isConnected @param {WaitReason | undefined} waiting @param {{ code: number, reason: string }} [why] the connection closed */
  noteConnection(isConnected, waiting, why) {
    if (this.snapshot.status === "closed") return;
    const isJoinFailure = why?.code === INTERNAL || why?.code === TRY_LATER && why.reason === JOIN_FAILED;
    if (isJoinFailure && !this.#joinFailed) {
      this.#joinFailed = true;
      this.sync(); // so that even a quiet room sends a message once it works
    }
    if (isConnected && this.#awaitedSync === UNSENT) this.sync();
    this.#isConnected = isConnected;
    this.#sessionWaiting = waiting;
    this.#update();
  }

  /**
   * Rejects the open calls and an unfinished join, and sets the status "closed" with the error, if any. Call it when the session has ended.
   * @param {number} code @param {string} reason
   */
  end(code, reason) {
    if (this.snapshot.status === "closed") return;
    const refusal = code === REFUSED ? reason : reason === "Room deleted" && "deleted";
    const error = refusal ? new Refusal(refusal) : code === 1000 && this.#closing ? undefined : new Error(reason || `Closed with code ${code}`);

    this.#takeBacklog(Infinity);
    for (const { n, call, reject } of this.#calls.splice(0)) {
      reject(n ? new CallError("unknown", `the room has closed before it answered ${call}`, error) : notSent(call, error));
    }
    this.#join?.reject(error ?? new Error("the room is closed"));
    this.#onIdle?.();
    clearTimeout(this.#idleTimer);
    this.#update({ status: "closed", waiting: undefined, error });
  }

  async #close() {
    let timer;
    await new Promise((/** @type {(value?: unknown) => void} */ resolve) => {
      this.#onIdle = resolve;
      timer = setTimeout(resolve, CLOSE_MS);
      if (!this.#calls.length && !this.#head.next) resolve();
    });
    clearTimeout(timer);

    this.end(1000, "");
    if (this.#connection?.buffered) await new Promise((resolve) => setTimeout(resolve)); // an acknowledgement usually follows its reply directly
    this.#confirm();
    await this.#connection?.close();
  }

  /**
   * Lets the room drop the page's replies from its record, and also the page's last message number once no resend is possible. The
   * message is unreliable, so that `close` never waits for it.
   */
  #confirm() {
    const connection = this.#connection, settled = this.#lastNumber;
    if (connection?.status !== "connected" || this.#calls.length || this.#confirmed === settled) return;
    if (this.snapshot.state === undefined) return; // each message would extend the room's wait for `create`
    this.#confirmed = settled;
    connection.send(this.#envelope({ settled, acked: !connection.buffered || undefined }), { unreliable: true });
  }

  /** @param {unknown} view @param {Down["patches"] & {}} patches */
  #show(view, patches) {
    let state = this.snapshot.state;
    if (this.#isOutdated) this.#join?.reject(new Refusal("outdated"));
    else state = apply(view === undefined ? state : view, patches);
    if (state !== undefined) this.#join?.resolve(state);
    this.#update({ state });
  }

  /**
   * Resolves or rejects each open call that has a reply. A call without one that precedes the answered sync is rejected as "unknown",
   * because the room has handled it and will never reply.
   * @param {Reply[]} replies @param {number} sync
   */
  #settle(replies, sync) {
    this.#calls = this.#calls.filter(({ n, call, resolve, reject }) => {
      const reply = replies.find((each) => each.n === n);
      if (reply?.refused) reject(new Refusal(reply.refused, reply.detail));
      else if (reply?.failed) reject(new CallError("failed", `${call} ${reply.timedOut ? "timed out" : "has thrown"}; see the backend's log`));
      else if (reply) resolve(reply.value);
      else if (n && n < sync) reject(new CallError("unknown", `the room has no reply to ${call}`));
      else return true;
    });
  }

  /** @param {number} limit of `#calls` */
  #takeBacklog(limit) {
    while (this.#head.next && this.#calls.length < limit) this.#calls.push(this.#head = this.#head.next);
  }

  /** Refuses the open calls as "deleted", because they arrived after the room's deletion, and closes the link with that refusal. */
  #endAsDeleted() {
    for (const open of this.#calls) open.n = 0; // as if it was never sent
    this.end(REFUSED, "deleted");
    void this.close();
  }

  /**
   * Sends the unsent calls among the oldest WINDOW open ones, or refuses all unsent calls if the page's version is outdated. Calls other
   * than `create` wait for the first view, which shows that the room exists, admits the user, and has the page's version.
   */
  #sendCalls() {
    this.#takeBacklog(this.#isOutdated ? Infinity : this.snapshot.state === undefined ? 0 : WINDOW);
    if (this.#isOutdated) this.#calls = this.#calls.filter(({ n, reject }) => n || reject(new Refusal("outdated")));

    if (!this.#incarnation) return;
    for (const open of this.#calls.slice(0, WINDOW)) open.n ||= this.#sendNumbered(open.json);
  }

  /**
   * Sends a call or a sync under the next number, which it returns. The message also confirms the replies before the oldest open call.
   * @param {string} [call] as a JSON object
   */
  #sendNumbered(call) {
    const n = ++this.#lastNumber;
    this.#send({ n, settled: (this.#calls[0]?.n || n) - 1 }, call);
    return n;
  }

  /** @param {Pick<Up, "n" | "settled">} numbers @param {string} [call] is merged as text, so that a large input is serialized only once */
  #send(numbers, call) {
    if (this.snapshot.status === "closed") return;
    const envelope = this.#envelope(numbers);
    this.#connection?.send(call ? `${envelope.slice(0, -1)},${call.slice(1)}` : envelope);
  }

  /** @param {Pick<Up, "n" | "settled" | "acked">} fields */
  #envelope(fields) {
    return JSON.stringify({ frames: this.#connection?.frames, page: this.#page, life: this.#incarnation, version: this.#expected.version, ...fields });
  }

  /** @param {Partial<Snapshot>} [changes] */
  #update(changes) {
    const before = this.snapshot, next = { ...before, ...changes };
    if (next.status !== "closed") {
      next.status = this.#isOutdated ? "outdated" : next.state === undefined ? "connecting" : this.#isConnected ? "connected" : "reconnecting";
      next.waiting = this.#sessionWaiting ?? (this.#joinFailed ? "join-failed" : this.#viewFailed ? "view-failed" : undefined);
    }
    if (next.state === before.state && next.status === before.status && next.waiting === before.waiting) return;
    this.snapshot = next;
    this.#emit("");
  }

  /** @param {string} event @param {unknown} [data] */
  #emit(event, data) {
    for (const listener of [...this.#listeners.get(event) ?? []]) {
      try {
        listener(data);
      } catch (error) { // a listener's exception must not keep a call from getting its reply
        queueMicrotask(() => {
          throw error;
        });
      }
    }
  }
}

/** @param {string} call @param {Error | undefined} cause why the room is closed */
const notSent = (call, cause) => cause instanceof Refusal ? cause : new CallError("failed", `cannot call ${call}: ${cause?.message ?? "the room is closed"}`, cause);
