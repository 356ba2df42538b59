// Runs a typed room of any release without a node or a store. It uses only `handlersOf`, the backend's handlers and the wire protocol.

import { setImmediate as nextTurn } from "node:timers/promises";
import { Reader, Writer } from "../../rooms/shared/realtime/bytes.js";
import { FRAME, readFrameHeader, writePacketHeader } from "../../rooms/shared/realtime/protocol.js";
/** @import { Down } from "../../rooms/shared/protocol.js" */

/** Encodes a room's content as the store would. @typedef {(content: unknown) => void} Encoder */

const writer = new Writer();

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

  /** Returns the client's next message, which is a sync if it has no call. @param {string} [call] @param {boolean} [frames] */
  nextMessage(call, frames) {
    return Buffer.from(JSON.stringify({ frames: frames ? 1 : undefined, page: "page", settled: this.#count, n: ++this.#count, call }));
  }

  /** Returns the packet that acknowledges the last message, which must be a frame. */
  acknowledgement() {
    if (this.#received[0] !== FRAME) throw new Error(`expected a frame, got ${this.#received}`);
    const { stream, number } = readFrameHeader(new Reader(this.#received));
    writer.length = 0;
    writePacketHeader(writer, { stream, frame: number, first: 1, hasBase: false });
    return Buffer.from(writer.bytes);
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

  /** @param {string} user @param {boolean} [frames] whether the client asks for a real-time room's frames */
  async join(user, frames) {
    const session = new FakeSession(user);
    this.sessions.push(session);
    await this.#handlers.join(this, session);
    await this.#handlers.message(this, session, session.nextMessage(undefined, frames));
    return session;
  }

  /** @param {FakeSession} session @param {string} name */
  call(session, name) {
    return this.#handlers.message(this, session, session.nextMessage(name));
  }

  /** Runs a tick, whose frames the clients acknowledge. */
  async step() {
    await this.tick();
    for (const session of this.sessions) this.#handlers.message(this, session, session.acknowledgement());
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
