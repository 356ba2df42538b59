// The sessions behind the React hook. Mounted components never share one, because a plain room addresses each session individually.

import { connect, login, userOf } from "./client.js";
/** @import { Room, Why } from "./client.js" */
/** @import { UseRoomOptions } from "./react.js" */

/** The hook that receives a session's events. @typedef {{ options: UseRoomOptions, update(): void }} Owner */

/** A session that can be transferred from an unmounted component to its replacement. */
export class Session {
  /** @type {Why | undefined} */
  why;
  #owner;
  #hasMessages = false;
  #isClosed = false;
  #lastSent = 0;
  /** The number of messages that earlier owners sent. Each owner numbers its own from 1. */
  #offset = 0;
  /** Events that are held back during a transfer. @type {(() => void)[] | undefined} */
  #held;

  /** @param {Owner} owner @param {string} name */
  constructor(owner, name) {
    const { onMessage, onGap, onLost, keepSession, token, ...options } = owner.options; // eslint-disable-line no-unused-vars
    const latestToken = (/** @type {boolean} */ renew) => /** @type {(renew: boolean) => string} */ (this.#owner.options.token)(renew);
    this.#owner = owner;
    this.room = connect({ ...options, room: name, token: typeof token === "function" ? latestToken : token });

    this.room.on("status", (_, why) => {
      this.why = why;
      this.#dispatch(() => this.#owner.update());
    });
    this.room.on("waiting", () => this.#dispatch(() => this.#owner.update()));
    this.room.on("message", (message, info) => this.#dispatch(() => {
      this.#hasMessages = true;
      this.#owner.options.onMessage?.(message, info);
    }));
    this.room.on("gap", (gap) => this.#dispatch(() => this.#owner.options.onGap?.(gap)));
    this.room.on("lost", ({ from, to }) => this.#dispatch(() => {
      if (to > this.#offset) this.#owner.options.onLost?.({ from: Math.max(from - this.#offset, 1), to: to - this.#offset });
    }));
  }

  get isTransferring() {
    return Boolean(this.#held);
  }

  /** @type {Room["send"]} */
  send(data, how) {
    const seq = this.room.send(data, how);
    if (!seq) return 0;
    this.#lastSent = seq;
    return seq - this.#offset;
  }

  close() {
    this.#isClosed = true;
    void this.room.close();
  }

  /** A listener that has missed messages may depend on what `join` sends, so by default it needs a new session. @param {UseRoomOptions} options */
  suits({ onMessage, keepSession = !(onMessage && this.#hasMessages) }) {
    return keepSession;
  }

  /** Starts a transfer, and reports whether the session can continue. Equal options can still mean another user. @param {UseRoomOptions} options */
  async prepareTransfer({ token, nodes, app, nickname, remember }) {
    this.#held ??= [];
    try {
      const next = typeof token === "function" ? await token(false) : token ?? (remember && await login({ nodes, app, nickname, remember }));
      const isGuest = !token && !remember;
      return this.room.status !== "closed" && (isGuest || userOf(next || "") === this.room.user);
    } catch {
      return false; // a new session retries, and reports the error
    }
  }

  /** @param {Owner} owner */
  completeTransfer(owner) {
    for (const event of this.#held ?? []) queueMicrotask(() => this.#dispatch(event)); // a listener may throw
    this.#held = undefined;
    this.#owner = owner;
    this.#offset = this.#lastSent;
  }

  /** @param {() => void} event */
  #dispatch(event) {
    if (this.#held) this.#held.push(event);
    else if (!this.#isClosed) event(); // a closing room still has events
  }
}
