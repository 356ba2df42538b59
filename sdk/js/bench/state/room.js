// Runs a typed room of any release without a node or a store. It uses only `handlersOf`, the backend's handlers and the wire protocol.

import { setImmediate as nextTurn } from "node:timers/promises";
/** @import { Down } from "../../rooms/shared/protocol.js" */

/** Encodes a room's content as the store would. @typedef {(content: unknown) => void} Encoder */

/** Stands in for a Session of @trunkline/backend, and for its client. */
class FakeSession {
  info = { region: "local" };
  connected = true;
  #count = 0;
  #received = Buffer.from("{}");

  /** @param {string} user */
  constructor(user) {
    this.user = user;
    this.name = user;
  }

  /** Like the real method, it encodes text and copies bytes. @param {string | Uint8Array} data */
  send(data) {
    this.#received = Buffer.from(data);
  }

  /** The last message to the client. @returns {Down} */
  get last() {
    return JSON.parse(String(this.#received));
  }

  /** Returns the client's next message, which is a sync if it has no call. @param {string} [call] */
  nextMessage(call) {
    return Buffer.from(JSON.stringify({ page: "page", settled: this.#count, n: ++this.#count, call }));
  }
}

/** Stands in for a Room of @trunkline/backend. It commits only in `commit`. */
export class FakeRoom {
  /** @type {FakeSession[]} */
  sessions = [];
  /** @type {number | null} */
  alarm = null;
  signal = new AbortController().signal;
  /** @type {() => Promise<unknown>} */
  tick = () => Promise.reject(new Error("the room has no tick"));
  /** @type {((isStored: boolean) => void)[]} */
  #waiting = [];
  #handlers;
  #encode;

  /** Loads the room. @param {string} name @param {any} handlers @param {Encoder} encode @param {Buffer} [saved] */
  constructor(name, handlers, encode, saved) {
    this.name = name;
    this.saved = saved;
    this.#handlers = handlers;
    this.#encode = encode;
    handlers.load(this);
  }

  /** @param {string} user */
  async join(user) {
    const session = new FakeSession(user);
    this.sessions.push(session);
    await this.#handlers.join(this, session);
    await this.#handlers.message(this, session, session.nextMessage());
    return session;
  }

  /** @param {FakeSession} session @param {string} name */
  call(session, name) {
    return this.#handlers.message(this, session, session.nextMessage(name));
  }

  /** Delivers a post. @param {string} method @param {unknown[]} args */
  receive(method, ...args) {
    return this.#handlers.post(this, Buffer.from(JSON.stringify([method, ...args])), { from: "other" });
  }

  /** Encodes a commit, waits until the views are sent, and returns the content. */
  async commit() {
    const content = this.#handlers.save(this);
    this.#encode(content);
    for (const resolve of this.#waiting.splice(0)) resolve(true);
    await nextTurn();
    return content;
  }

  /** Discards whatever waits for a commit, so that no view is computed. */
  skipCommit() {
    this.#waiting = [];
  }

  // The SDK calls the remaining methods.

  /** @returns {Promise<boolean>} */
  committed() {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** @param {() => unknown} action */
  do(action) { return action(); }

  /** @param {string} _name @param {() => unknown} action */
  track(_name, action) { return action(); }

  /** @param {number | null} time */
  setAlarm(time) { this.alarm = time; }

  /** @param {number} _interval @param {() => Promise<unknown>} action */
  every(_interval, action) { this.tick = action; }

  post() {}
  checkPosts() {}
  wakeAfterCrash() {}
  storeWhen() {}
  skipCommitWhen() {}
}
