import { pools, withAnyName } from "./game.js";
/** @import { Snapshot } from "../shared/types.js" */
/** @import { LinkPool } from "./pool.js" */

/** @type {Snapshot} */
export const CONNECTING = { state: undefined, status: "connecting", waiting: undefined, error: undefined };

/**
 * A hook's or store's use of a shared link, with its own listeners and calls. It acquires the link for the first subscriber or call, so
 * rendering has no effects, and releases it after the last.
 */
export class Membership {
  #pool;
  #id;
  /** @type {ReturnType<LinkPool["acquire"]> | undefined} */
  #held;
  /** What the component shows until its link has anything to report. */
  #placeholder = CONNECTING;
  #subscribers = 0;
  /** @type {Set<{ event: string, original: unknown, listener(data: unknown): void, detach?: () => void }>} */
  #listeners = new Set();
  /** Caches the function for each call of the room by name, so that it stays the same across renders. @type {Map<string, unknown>} */
  #calls = new Map();

  /** @param {object} kind @param {string} id @param {Membership} [previous] the one that the same hook has used so far */
  constructor(kind, id, previous) {
    const pool = pools.get(kind);
    if (!pool) throw new TypeError("invalid kind: write useRoom(game.match, id) or watchRoom(game.match, id), without calling game.match");
    this.#pool = pool;
    this.#id = id;

    // A hot reload that reruns `connect` needs a new link. Keep the last view until it has joined.
    if (previous && previous.#id === id && pool.isEquivalent(previous.#pool)) {
      const { state, status } = previous.snapshot(), { version } = pool.expected;
      const isCompatible = version === undefined || version === previous.#pool.expected.version;
      const isLive = status === "connected" || status === "reconnecting";
      if (isCompatible && isLive) this.#placeholder = { ...CONNECTING, state, status: "reconnecting" };
    }
  }

  /** @returns {Snapshot} */
  snapshot = () => {
    const snapshot = (this.#held?.link ?? this.#pool.peek(this.#id))?.snapshot ?? CONNECTING;
    const keepsPlaceholder = this.#placeholder === CONNECTING ? !snapshot.waiting : !snapshot.waiting?.endsWith("-failed");
    return snapshot.status === "connecting" && keepsPlaceholder ? this.#placeholder : snapshot;
  };

  /** @param {() => void} notify */
  subscribe = (notify) => {
    let isActive = true;
    const detach = this.#acquire().on("", () => isActive && notify());
    this.#subscribers++;
    return () => {
      if (!isActive) return;
      isActive = false;
      detach();
      this.#subscribers--;
      // Leave in a microtask, as another cleanup may still call the room, and a replacement component or StrictMode may resubscribe.
      queueMicrotask(this.#leaveUnlessMounted);
    };
  };

  /** @param {string} event @param {(data: unknown) => void} listener */
  #on = (event, listener) => {
    const own = (/** @type {unknown} */ data) => listener(data); // other hooks may add the same function to the link
    const entry = [...this.#listeners].find((each) => each.event === event && each.original === listener)
      ?? { event, original: listener, listener: own, detach: this.#held?.link.on(event, own) };
    this.#listeners.add(entry);
    return () => {
      entry.detach?.();
      this.#listeners.delete(entry);
    };
  };

  /** @param {object} snapshot */
  offer(snapshot) {
    return withAnyName({ ...snapshot, on: this.#on }, (name) => (/** @type {unknown} */ input) => this.#call(name, input), this.#calls);
  }

  /** Makes a call. While the component is not mounted, it joins the room just for that call. @param {string} name @param {unknown} input */
  #call(name, input) {
    return this.#acquire().call(name, input).finally(this.#leaveUnlessMounted);
  }

  #acquire() {
    if (!this.#held) {
      this.#held = this.#pool.acquire(this.#id);
      for (const entry of this.#listeners) entry.detach = this.#held.link.on(entry.event, entry.listener);
    }
    return this.#held.link;
  }

  /** Detaches the listeners but keeps them, because a hidden component may be shown again. */
  #leaveUnlessMounted = () => {
    if (this.#subscribers) return;
    for (const { detach } of this.#listeners) detach?.();
    this.#held?.release();
    this.#held = undefined;
    this.#placeholder = CONNECTING;
  };
}
