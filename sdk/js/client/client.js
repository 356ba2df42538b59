import { ACK, CLOSE, CONNECT, CONNECTED, CONT, DATA, FRAGMENT, GAP, GO_AWAY, HEARTBEAT, LOST, MORE, REPEAT, RESUMED, TOKEN, UNRELIABLE } from "./codec.js";
import { CONNECT_OPTIONS, addresses, checkOptions, createRoom, inOrder } from "./api.js";
import { backoff } from "./backoff.js";
import { codeOfError, Message, reconnect, RoomError, WAIT_REASONS } from "./events.js";
import { Connection } from "./connection.js";
import { passesTrial, seeker } from "./nearer.js";
import { claimsOf, login, logout, remembered, userOf } from "./remember.js";
import { quotaError, uniqueID } from "./runtime.js";
import { staggered } from "./stagger.js";
import { openWebSocket, openWebTransport } from "./transport.js";
import { CLOSE_TIME, COST, DATAGRAM, LARGEST, MAX_TOKEN, OPEN_TIME, REOPEN_TIME, STABLE, STRIDE } from "./limits.js";
/** @typedef {import("./api.js").App} App */
/** @typedef {import("./codec.js").Frame} Frame */
/** @typedef {import("./events.js").Events} Events */
/** @typedef {import("./events.js").Reconnect} Reconnect */
/** @typedef {import("./events.js").Status} Status */
/** @typedef {import("./events.js").WaitReason} WaitReason */
/** @typedef {import("./events.js").Why} Why */
/** @typedef {import("./remember.js").Guest} Guest */
/** @typedef {import("./transport.js").Pipe} Pipe */

export { createRoom, login, logout, Message, RoomError, userOf };

/**
 * @typedef {object} RoomOptions
 * @property {string} room the name or the id of the room, 1 to 64 bytes
 * @property {string | ((renew: boolean) => string | Promise<string>)} [token] a token, or a function that returns one. It is
 *   called before each connect; `renew` is true if the node has rejected the last token, or the token is about to expire. It throws
 *   to be called again, and returns "" if the user is logged out, which closes the room. If it returns another user's token, the
 *   unacknowledged messages are reported as `lost`. If omitted, the client logs in anonymously or with `nickname`
 * @property {string} [nickname]
 * @property {boolean | "tab"} [remember] without `token`: stay the same user after a reload, in all tabs if true, or only in this one
 * @property {boolean} [unreliable] use WebTransport if possible, so that `send` can send unreliable messages
 * @property {boolean} [stayAtNode] never leave a working node for a nearer one
 * @property {number} [keep] the maximum bytes of unacknowledged messages; 4 MiB by default
 * @property {string} [version] the version of your program, for the backend
 * @property {string} [backendVersion] the version that the room's backend must have
 * @property {string} [region] the room's home, if this join opens the room and it has no named home yet
 * @property {string} [certificateHash] for WebTransport in development: the SHA-256 of the node's certificate in base64
 * @property {any} [WebSocket] a WebSocket constructor, for runtimes without one
 */

const encoder = new TextEncoder();
const EVENTS = ["online", "pageshow", "visibilitychange"]; // the network may be back
/** @type {Why} */
const CLOSED = { code: 1000, reason: "Closed", final: true };
/** @type {Why} */
const LOGGED_OUT = { code: 4002, reason: "Logged out", final: true };

/**
 * Connects to a room, and reconnects whenever the connection breaks.
 * @param {App & RoomOptions} options
 */
export const connect = (options) => new Room(options);

/** A client's session in a room. Create one with `connect`. */
export class Room {
  /** @type {Status} */
  status = "connecting";
  /** Why the room handles no messages, or undefined while it runs. `status` stays "connected". @type {WaitReason | undefined} */
  waiting;
  /** The node that the client is connected to. */
  node = "";
  /** "websocket" or "webtransport" */
  transport = "";
  /** The id of the room. */
  id = "";
  /** The player's user ID, once the client has a token. */
  user = "";
  /** The bytes sent that the backend has not acknowledged. */
  buffered = 0;
  /** Resolves when the client has joined the room. Rejects with a RoomError if it cannot. @type {Promise<void>} */
  ready;

  #options;
  /** @type {Record<keyof Events, Set<any>>} */
  #listeners = { message: new Set(), status: new Set(), waiting: new Set(), gap: new Set(), lost: new Set(), moved: new Set() };
  #id = uniqueID(); // identifies this client across reconnects
  // The queues are maps with consecutive keys, because `shift` takes linear time on a long array.
  /** Messages that the backend has not acknowledged, by sequence number. @type {Map<number, Uint8Array>} */
  #kept = new Map();
  #oldest = 1; // the first key of #kept, or the next sequence number if it is empty
  #seq = 0; // sequence number of the last message sent
  #written = 0; // sequence number of the last message that a connection has carried
  #seen = 0; // sequence number of the last message received
  #seenAtConnect = 0;
  #renumbered = false; // until the first gap: the previous connection has begun another backend's numbering during the move
  /** @type {Connection | undefined} */
  #current;
  /** The pending connection that will replace the current one. @type {Connection | undefined} */
  #next;
  /** The held frames of a pending connection to a nearer node, while the current one still works. @type {Required<Frame>[] | undefined} */
  #trial;
  #acked = 0; // the last acknowledgement that arrived while a connection was pending
  /** Undefined with `stayAtNode`. @type {ReturnType<typeof seeker> | undefined} */
  #seekNearer;
  /** Lets `#run` look for the next node. @type {(then: Reconnect) => void} */
  #continue = () => {};
  #lastNode = ""; // the node of the latest attempt or move
  /** The nodes that have closed a connection or sent the client away since the last join. @type {Set<string>} */
  #refusing = new Set();
  /** The nodes that have yet to reject a rejoin before the client believes it. @type {Set<string>} */
  #unasked = new Set();
  #joined = false;
  #tries = 0; // attempts since the last stable connection
  #since = Infinity; // when the client joined
  #renew = false; // the node has rejected the token
  #token = ""; // the latest token of `user`
  #reason = "";
  #closing = false;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #closeTimer; // limits how long `close` waits for acknowledgements
  #leaving = new AbortController();
  /** @type {Why | undefined} */
  #end;
  #wake = () => {}; // interrupts the backoff
  /** Unread messages with their sequence numbers. @type {Map<number, [Message, { unreliable: boolean }, number]>} */
  #unread = new Map();
  #nextUnread = 0; // the first key of #unread
  #unreadBytes = 0;
  #arrived = () => {}; // wakes the reader
  #resolveReady = () => {};
  /** @type {(error: Error) => void} */
  #rejectReady = () => {};
  #closed = () => {};
  /** @type {Promise<void>} */
  #done = new Promise((resolve) => this.#closed = resolve);

  /** @param {App & RoomOptions} options */
  constructor(options) {
    checkOptions(options, CONNECT_OPTIONS);
    const WebSocket = options.WebSocket ?? globalThis.WebSocket, size = encoder.encode(options.room).length, nodes = addresses(options.nodes);
    if (!WebSocket) throw new Error('WebSocket is missing: pass a constructor as the WebSocket option');
    if (!/^[\da-f]{64}$/i.test(options.app)) throw new TypeError("app ID must be 64 hex digits");
    if (!size || size > 64) throw new TypeError("room name must be 1 to 64 bytes");
    this.#options = { ...options, app: options.app.toLowerCase(), nodes, WebSocket };
    this.ready = new Promise((resolve, reject) => (this.#resolveReady = resolve, this.#rejectReady = reject));
    this.ready.catch(() => {}); // the status event also reports the error
    for (const event of EVENTS) globalThis.addEventListener?.(event, this.#retryNow);
    if (!options.stayAtNode) this.#seekNearer = seeker(options.nodes, (node) => this.#moveTo(node));
    this.#run(options.nodes);
  }

  /** The latest round-trip time to the node in milliseconds. It starts as the join time, and is NaN while disconnected. */
  get rtt() {
    return this.#current?.rtt ?? NaN;
  }

  /** Keeps Vue from wrapping the room in a proxy, through which private fields are inaccessible. */
  get [Symbol.toStringTag]() {
    return "Room";
  }

  /**
   * Calls `listener` at each event until the returned function is called.
   * @template {keyof Events} E @param {E} event @param {Events[E]} listener
   * @returns {() => void}
   */
  on(event, listener) {
    const listeners = this.#listeners[event];
    if (!listeners?.add) throw new TypeError(`unknown event "${event}": use ${Object.keys(this.#listeners).join(", ")}`);
    if (event === "message" && !listeners.size) queueMicrotask(() => {
      for (let m; listeners.size && (m = this.#read());) this.#emit("message", m[0], m[1]);
    });
    listeners.add(listener);
    return () => listeners.delete(listener);
  }

  /**
   * Calls `listener` immediately and whenever `status` or `waiting` changes, which makes the room a Svelte store.
   * @param {(room: Room) => void} listener
   * @returns {() => void}
   */
  subscribe(listener) {
    const notify = () => listener(this), stopStatus = this.on("status", notify), stopWaiting = this.on("waiting", notify);
    notify();
    return () => {
      stopStatus();
      stopWaiting();
    };
  }

  /**
   * Sends a message and returns its sequence number. Messages are queued while the client is disconnected. Throws if the queue is
   * full, or the room is closed.
   *
   * An unreliable message is dropped if it cannot be sent immediately. Messages over 1,000 bytes are always sent reliably.
   * @param {string | ArrayBufferView} data @param {{ unreliable?: boolean }} [how]
   */
  send(data, how) {
    if (how) checkOptions(how, "unreliable");
    if (this.#closing) throw new Error("the room is closed");
    if (typeof data !== "string" && !data?.buffer) throw new TypeError("data must be text or a typed array: use JSON.stringify or new Uint8Array");
    const bytes = typeof data === "string" ? encoder.encode(data) // `slice` of a Buffer would not copy it
      : new Uint8Array(data.buffer, data.byteOffset, data.byteLength).slice();
    if (how?.unreliable && bytes.length <= DATAGRAM) {
      this.#current?.sendUnreliable(bytes);
      return 0;
    }
    if (bytes.length > LARGEST) throw new RangeError("message exceeds 16 MiB: send less");
    if (this.#kept.size && this.buffered + bytes.length + COST * this.#kept.size > (this.#options.keep ?? 4 << 20)) {
      throw quotaError(`${this.buffered} bytes are unacknowledged: send less, or raise the keep option`);
    }
    this.#kept.set(++this.#seq, bytes);
    this.buffered += bytes.length;
    if (this.#current) this.#write(this.#current, this.#seq);
    return this.#seq;
  }

  /** Waits up to 5 s for the backend to handle all messages, then leaves the room. It reports the others as `lost`. */
  close() {
    if (!this.#closing) {
      this.#closing = true;
      if (this.#kept.size) {
        this.#current?.send({ type: HEARTBEAT, index: this.#seq }); // so that the backend does not wait for its `saveEvery`
        this.#closeTimer = setTimeout(() => this.#finish(CLOSED), CLOSE_TIME);
      } else this.#finish(CLOSED);
    }
    return this.#done;
  }

  /** Yields incoming messages until the room is closed. If over 16 MiB are unread, it drops the oldest and emits `gap`. */
  async *[Symbol.asyncIterator]() {
    for (;;) {
      for (let m; (m = this.#read());) yield m[0];
      if (this.#end?.code === 1000) return;
      if (this.#end) throw new RoomError(this.#end);
      await /** @type {Promise<void>} */ (new Promise((resolve) => this.#arrived = resolve));
    }
  }

  #retryNow = () => {
    this.#wake();
    this.#current?.ping();
  };

  #read() {
    const m = this.#unread.get(this.#nextUnread);
    if (m) {
      this.#unread.delete(this.#nextUnread++);
      this.#unreadBytes -= m[0].length + COST;
    }
    return m;
  }

  /** @param {keyof Events} event @param {any[]} values */
  #emit(event, ...values) {
    for (const listener of this.#listeners[event]) {
      try {
        listener(...values);
      } catch (error) { // an error in a listener must not close the connection
        queueMicrotask(() => {
          throw error;
        });
      }
    }
  }

  /** @param {Status} status @param {Why} [why] */
  #set(status, why) {
    const reason = why?.reason ?? "";
    if (this.status === status && this.#reason === reason) return;
    this.status = status;
    this.#reason = reason;
    if (why && why.code !== 1000 && !this.#listeners.status.size) console.warn(`Room ${this.#options.room}: ${status}. ${reason}`);
    this.#emit("status", status, why);
  }

  /** @param {number} number the reason's number in a heartbeat, or 0 */
  #setWaiting(number) {
    const reason = number ? WAIT_REASONS[number - 1] ?? "unknown" : undefined;
    if (this.waiting !== reason) this.#emit("waiting", this.waiting = reason);
  }

  /** Connects to one node after another until the room is closed. @param {string | string[]} given */
  async #run(given) {
    for (let step = 0; !this.#end;) {
      const nodes = await inOrder(given); // `auto` adds to its list later
      await this.#pause(nodes.length);
      if (this.#end) return;
      const first = Math.max(nodes.indexOf(this.#lastNode) + step, 0) % nodes.length;
      this.#lastNode = nodes[first];
      this.#tries++;
      const then = await this.#connect([...nodes.slice(first), ...nodes.slice(0, first)]).catch((error) => // a token function may throw any value
        this.#handleEnd({ code: codeOfError(error, this.#joined), reason: error?.message ?? "Cannot get a token: " + error }));
      if (Date.now() - this.#since > STABLE) this.#tries = 0;
      this.#since = Infinity;
      step = then === "now" ? 0 : 1;
      if (then === "later") this.#tries = Math.ceil(this.#tries / nodes.length) * nodes.length; // as if all nodes had been tried
    }
  }

  /** Backs off exponentially before each pass through the nodes. @param {number} nodes */
  async #pause(nodes) {
    if (this.#tries % nodes || !this.#tries && !this.#joined) return;
    let timer;
    await /** @type {Promise<void>} */ (new Promise((resolve) => {
      this.#wake = resolve;
      // Jitter spreads out the reconnects after a node fails.
      timer = setTimeout(resolve, (this.#tries ? backoff(this.#tries / nodes) : 100) * (0.5 + Math.random() / 2));
    }));
    clearTimeout(timer);
  }

  /**
   * Connects to the first of the nodes, or to a later one if that is silent. Resolves with the reconnect policy when the connection
   * ends or the node sends GoAway.
   * @param {string[]} nodes
   * @returns {Promise<Reconnect>}
   */
  async #connect(nodes) {
    const text = this.#token = await this.#getToken(nodes, this.#renew);
    if (!text) return this.#handleEnd(LOGGED_OUT);
    const size = encoder.encode(text).length, previous = this.user;
    this.user = userOf(text) || previous; // the node rejects a token that names nobody
    if (previous && previous !== this.user) {
      this.#abandon(); // nothing of the previous user may be sent as this one
      this.#handleEnd({ code: 1006, reason: "New user" });
    }
    if (this.#end) return "never";
    if (size > MAX_TOKEN) return this.#handleEnd({ code: 4002, reason: `The token has ${size} bytes, and the limit is ${MAX_TOKEN}` });
    // A node that opens a connection only to refuse it must not keep overtaking a slower one.
    const [pipe, node] = await this.#open(nodes.filter((node, i) => !i || !this.#refusing.has(node)));
    this.#lastNode = node;
    return new Promise((resolve) => {
      this.#continue = resolve;
      this.#attach(pipe, node);
    });
  }

  /** Opens a connection to the node that answers first. @param {string[]} nodes */
  #open(nodes) {
    const { app, unreliable, certificateHash, WebSocket } = this.#options, { signal } = this.#leaving;
    /** @param {string} node */
    const open = async (node) => unreliable && await openWebTransport(node, app, signal, certificateHash, this.#joined ? REOPEN_TIME : OPEN_TIME)
      || openWebSocket(node, app, WebSocket, signal);
    return staggered(nodes, open, (pipe) => pipe.close());
  }

  /** Asks a node to join the room, and makes that connection the pending one. @param {Pipe} pipe @param {string} node */
  #attach(pipe, node) {
    const { app, room, version = "", backendVersion = "", region } = this.#options, resolve = this.#continue, trial = this.#trial;
    /** @type {Connection} */
    const connection = new Connection(pipe, {
      frame: (frame) => {
        if (trial && trial === this.#trial) return frame.flags & UNRELIABLE || trial.push(frame); // an unreliable one would be stale
        if (frame.type !== GO_AWAY) return this.#handleFrame(connection, frame, node);
        this.#dropTrial();
        this.#refusing.add(node);
        this.#tries = 0; // the room may already be waiting
        resolve("elsewhere"); // keep using this connection until the next one is ready
      },
      end: (why) => {
        if (trial && trial === this.#trial) return; // `#moveTo` notices
        this.#dropTrial();
        const isDoubtful = this.#mayBeOtherCluster(connection, node, why.code);
        if (this.#next === connection) this.#next = undefined;
        if (this.#current === connection) this.#current = undefined;
        this.#refusing.add(node);
        resolve(this.#handleEnd(isDoubtful ? { code: 1006, reason: why.reason } : why));
      },
      backlog: () => this.buffered,
    });
    if (this.#end) return connection.leave();
    this.#next = connection;
    const optional = region && !this.#joined ? [backendVersion, region] : backendVersion ? [backendVersion] : [];
    connection.send({
      type: CONNECT, flags: this.#joined ? RESUMED : 0, app: Uint8Array.from(/** @type {string[]} */ (app.match(/../g)), (x) => parseInt(x, 16)),
      client: this.#id, next: this.#oldest, seen: this.#seenAtConnect = this.#seen, name: encoder.encode(room),
      token: encoder.encode(this.#token), version: encoder.encode(version),
      payload: Uint8Array.from(optional.map((text) => encoder.encode(text)).flatMap((field) => [field.length >> 8, field.length, ...field])),
    });
  }

  /**
   * Reports whether a node may have rejected a rejoin only because its address has gone to another cluster. That is ruled out once the
   * token has expired, or every node has rejected it.
   * @param {Connection} connection @param {string} node @param {number} code
   */
  #mayBeOtherCluster(connection, node, code) {
    if (!this.#joined || ![4002, 4401, 4502].includes(code)) return false;
    if (connection !== this.#next) {
      this.#unasked = new Set([node]); // it has served the session, so it can judge the next token too
      return false;
    }

    this.#unasked.delete(node);
    const hasExpired = claimsOf(this.#token).exp * 1000 < Date.now();
    if (this.#unasked.size && !hasExpired) return true;
    this.#unasked = new Set(this.#options.nodes); // for the next token
    return false;
  }

  /** Moves the session to a nearer node. If anything goes wrong, the current connection simply continues. @param {string} node */
  async #moveTo(node) {
    const current = this.#current, [pipe] = await this.#open([node]).catch(() => []);
    if (!pipe || !current || this.#current !== current || this.#refusing.size) return pipe?.close();
    const trial = this.#trial = /** @type {Required<Frame>[]} */ ([]);
    current.ackLimit = this.#seen; // the backend must keep what the new node asks for
    this.#attach(pipe, node);
    const next = /** @type {Connection} */ (this.#next), passed = await passesTrial(next, current, trial);
    if (this.#trial !== trial) return;
    if (!passed) return this.#dropTrial();
    this.#trial = undefined;
    for (const frame of trial) if (!this.#end) this.#handleFrame(next, frame, node);
  }

  /** Closes a connection that is on trial, in a way that does not end the session. */
  #dropTrial() {
    if (!this.#trial) return;
    this.#next?.end(1006, "");
    this.#trial = this.#next = undefined;
    if (this.#current) this.#current.ackLimit = Infinity;
    this.#forget(this.#acked);
  }

  /** @param {string[]} nodes the one to connect to comes first. A login removes those that it has found silent @param {boolean} renew */
  async #getToken(nodes, renew) {
    const { token, app, nickname, remember } = this.#options;
    if (typeof token === "string") return token;
    if (token) return token(renew);
    if (remember) return remembered({ ...this.#options, nodes }, renew ? this.#token : "");
    if (this.#token && !renew) return this.#token;

    const [text, node] = await staggered(nodes, (node) => login({ nodes: node, app, nickname }));
    nodes.splice(0, nodes.indexOf(node));
    // Nobody else shares this login, so unsent messages carry over. The backend could not recognize a duplicate of the others.
    this.user = "";
    if (this.#oldest <= this.#written) this.#lose(this.#oldest, this.#written);
    return text;
  }

  /**
   * Handles the end of a connection and returns the reconnect policy.
   * @param {{ code: number, reason: string }} why
   * @returns {Reconnect}
   */
  #handleEnd({ code, reason }) {
    if (this.#end) return "never";
    let then = reconnect(code);
    if ((code === 4002 || code === 4401) && typeof this.#options.token !== "string" && !this.#renew) {
      this.#renew = true;
      this.#tries = 0;
      then = "now";
    }
    const final = then === "never";
    if (final) this.#finish({ code, reason, final });
    else if (!this.#current) this.#set(this.#joined ? "reconnecting" : "connecting", { code, reason, final });
    return then;
  }

  /** @param {Connection} connection @param {Required<Frame>} frame @param {string} node */
  #handleFrame(connection, { type, flags, seq, index, size, code, payload, next, down, room }, node) {
    if (type === CLOSE) connection.end(code, String(new Message(payload)));
    else if (type === CONNECTED) this.#join(connection, node, next, down, room.toString(36));
    else if (type === DATA) this.#receive(new Message(payload), flags & UNRELIABLE ? 0 : seq);
    else if (type === GAP) this.#miss(index, seq);
    else if (type === HEARTBEAT && connection === this.#current) this.#setWaiting(size);
    else if (type === TOKEN) this.#renewToken(connection);
    else if (type === REPEAT) this.#write(connection, seq);
    else if (type === LOST) this.#lose(index, seq - 1);
    else if (type === ACK && this.#next) this.#acked = seq; // a pending connection needs every message from the number it announced
    else if (type === ACK) this.#forget(seq);
  }

  /** Gives up the kept messages up to `to`, and reports those from `from` on. @param {number} from @param {number} to */
  #lose(from, to) {
    this.#dropTrial(); // its connection would carry these messages again
    if (!this.#next) this.#forget(to);
    if (!this.#listeners.lost.size) console.warn(`Lost the messages ${from} to ${to}`);
    this.#emit("lost", { from, to });
  }

  /**
   * Makes `connection` the current one after the node has accepted the join.
   * @param {Connection} connection @param {string} node
   * @param {number} next the next sequence number to send @param {number} down the next one to receive @param {string} id
   */
  #join(connection, node, next, down, id) {
    const moved = this.#joined && (this.node !== node || this.transport !== connection.transport);
    this.#current?.leave();
    this.#next = undefined;
    this.#current = connection;
    this.#since = Date.now();
    this.#renew = false;
    this.#lastNode = node;
    this.#refusing.clear();
    this.#unasked = new Set(this.#options.nodes);
    this.#seekNearer?.(connection, node);
    this.#forget(next - 1);
    this.#renumbered = Math.abs(this.#seen - this.#seenAtConnect) >= STRIDE;
    if (this.#joined && !this.#renumbered && down > this.#seen + 1) this.#miss(this.#seen + 1, down);
    if (this.#end) return; // all messages had arrived before `close`, or a listener has closed the room
    this.#joined = true;
    this.#write(connection, next);
    this.node = node;
    this.transport = connection.transport;
    this.id = id;
    this.#resolveReady();
    this.#set("connected");
    this.#setWaiting(0); // the new node reports a wait that continues
    if (moved && !this.#end) this.#emit("moved", { node, transport: this.transport });
  }

  /** @param {Message} message @param {number} seq its number, 0 if it is unreliable */
  #receive(message, seq) {
    if (seq) {
      if (seq <= this.#seen) return;
      if (seq > this.#seen + 1) this.#miss(this.#seen + 1, seq);
      this.#seen = seq;
    }
    if (this.#listeners.message.size && !this.#unread.size) return this.#emit("message", message, { unreliable: !seq });
    this.#unread.set(this.#nextUnread + this.#unread.size, [message, { unreliable: !seq }, seq]);
    this.#unreadBytes += message.length + COST;
    while (this.#unreadBytes > LARGEST && this.#unread.size > 1) {
      const from = this.#read()?.[2];
      if (from) this.#emit("gap", { from, to: from, certain: true });
    }
    this.#arrived();
  }

  /** Reports messages `from` to `next - 1` as missing, or a possible gap if that range is empty. @param {number} from @param {number} next */
  #miss(from, next) {
    const known = this.#renumbered && next <= this.#seen + 1 && this.#seen - next < STRIDE;
    this.#renumbered = false;
    if (known) return; // going back would deliver the next messages twice
    this.#seen = next - 1;
    this.#emit("gap", from < next ? { from, to: next - 1, certain: true } : { from: 0, to: 0, certain: false });
  }

  /** Sends a new token before the current one expires. @param {Connection} connection */
  async #renewToken(connection) {
    const { token, remember, nodes } = this.#options;
    if (token ? typeof token === "string" : !remember) return;
    try {
      const text = await this.#getToken([this.node, ...nodes], true);
      if (!text) return this.#finish(LOGGED_OUT);
      if (userOf(text) !== this.user) return; // the session lasts as long as its token
      connection.send({ type: TOKEN, payload: encoder.encode(this.#token = text) });
    } catch {} // the node asks again
  }

  /** Sends the kept messages from `from` on, split into fragments if necessary. @param {Connection} connection @param {number} from */
  #write(connection, from) {
    for (let seq = Math.max(from, this.#oldest), bytes; (bytes = this.#kept.get(seq)); seq++) {
      const size = bytes.length;
      this.#written = seq;
      for (let at = 0, flags = 0; !at || at < size; at += FRAGMENT, flags = CONT) {
        if (at + FRAGMENT < size) flags |= MORE;
        connection.send({ type: DATA, flags, seq, size, payload: bytes.subarray(at, at + FRAGMENT) }, seq < this.#seq);
      }
    }
  }

  /** Drops the kept messages up to and including `seq`. @param {number} seq */
  #forget(seq) {
    for (let bytes; this.#oldest <= seq && (bytes = this.#kept.get(this.#oldest));) {
      this.#kept.delete(this.#oldest++);
      this.buffered -= bytes.length;
    }
    if (this.#closing && !this.#kept.size) this.#finish(CLOSED);
  }

  /** Closes the connections, and reports the unacknowledged messages as lost. */
  #abandon() {
    this.#current?.leave();
    this.#next?.leave();
    this.#current = this.#next = this.waiting = undefined;
    if (this.#kept.size) this.#lose(this.#oldest, this.#seq);
  }

  /** @param {Why} why */
  #finish(why) {
    if (this.#end) return;
    this.#end = why;
    this.#closing = true;
    clearTimeout(this.#closeTimer);
    this.#leaving.abort();
    for (const event of EVENTS) globalThis.removeEventListener?.(event, this.#retryNow);
    this.#rejectReady(new RoomError(why));
    this.#abandon();
    this.#set("closed", why);
    this.#wake();
    this.#arrived();
    this.#closed();
  }
}
