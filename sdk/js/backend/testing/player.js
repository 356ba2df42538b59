import { isUtf8 } from "node:buffer";
import { inspect, isDeepStrictEqual } from "node:util";
import { FRAGMENT } from "../codec.js";
import { MAX_MESSAGE, checkKeys, checkMessage } from "../checks.js";
import { quote } from "./journal.js";
import { Markers } from "./markers.js";
import { PlayerRegions } from "./regions.js";
import { ClientSession } from "./session.js";
/** @import { CloseError, Data } from "../checks.js" */
/** @import { Journal } from "./journal.js" */
/** @import { Address } from "./session.js" */

/** @typedef {keyof typeof DECODERS} Format */
/**
 * @typedef {object} PlayerEvents
 * @property {(message: Buffer) => void} message
 * @property {() => void} gap messages from the backend may be missing
 * @property {() => void} lost the backend has given up a message of the player
 * @property {(end: CloseError) => void} close the session has ended
 */

export const DECODERS = {
  text: (/** @type {Buffer} */ data) => String(data),
  json: (/** @type {Buffer} */ data) => JSON.parse(String(data)),
  bytes: (/** @type {Buffer} */ data) => data,
};

/** @param {Buffer} data */
const show = (data) => isUtf8(data) ? quote(String(data)) : inspect(data);

/** The players of one test. It knows when the backend has caught up with their connections. */
export class Roster {
  markers = new Markers();
  regions = new PlayerRegions();
  /** @type {{ user: string, session: ClientSession }[]} */
  #players = [];
  #connectedUsers;

  /** @param {() => string[]} connectedUsers returns the user of each session that the handlers know to be connected */
  constructor(connectedUsers) {
    this.#connectedUsers = connectedUsers;
  }

  /** @param {string} user @param {ClientSession} session */
  add(user, session) {
    this.#players.push({ user, session });
  }

  /**
   * Reports whether the handlers have seen each join, drop and leave of the user `only`, or else of all players: no player is connecting,
   * and the handlers count as many connected sessions for each user as the test does.
   * @param {string} [only]
   */
  isSettled(only) {
    const seen = this.#connectedUsers();
    return this.#players.filter(({ user }) => only === undefined || user === only).every(({ user, session }) => {
      const connected = this.#players.filter((other) => other.user === user && other.session.status === "connected");
      return session.status !== "connecting" && connected.length === seen.filter((other) => other === user).length;
    });
  }

  /** @param {string} user */
  has(user) {
    return this.#players.some((player) => player.user === user);
  }

  /** Whether each connected player has received the latest marker, the kit's own message that follows all earlier messages. */
  get hasMarker() {
    return this.#players.every(({ session }) => session.status !== "connected" || session.marker === this.markers.latest);
  }

  flush() {
    for (const { session } of this.#players) session.flush();
  }

  get isFlushed() {
    return this.#players.every(({ session }) => session.isFlushed);
  }

  dropAll() {
    for (const { session } of this.#players) session.drop();
  }
}

/**
 * A user's client in one room, as returned by `join`. It reconnects only when the test says so. Each of its waits rejects after the option
 * `timeout`.
 */
export class Player {
  /** @type {Buffer[]} */
  #messages = [];
  #read = 0;
  /** @type {{ [Name in keyof PlayerEvents]: Set<PlayerEvents[Name]> }} */
  #listeners = { message: new Set(), gap: new Set(), lost: new Set(), close: new Set() };
  #session;
  #note;
  #journal;
  #roster;
  #format;

  /** @param {string} user @param {Address} address @param {{ journal: Journal, roster: Roster, format: Format }} test */
  constructor(user, address, { journal, roster, format }) {
    /** The user's ID. */
    this.user = user;
    this.#journal = journal;
    this.#roster = roster;
    this.#format = format;
    this.#note = journal.section(`${quote(user)} in room ${quote(address.room)}`);

    this.#session = new ClientSession(address, {
      message: (data) => {
        this.#messages.push(data);
        this.#note(`received ${show(data)}`);
        this.#listeners.message.forEach((listener) => listener(data));
      },
      gap: () => this.#listeners.gap.forEach((listener) => listener()),
      lost: () => this.#listeners.lost.forEach((listener) => listener()),
      close: (end) => this.#listeners.close.forEach((listener) => listener(end)),
      note: this.#note,
      changed: () => journal.changed(),
    }, roster.markers);
    roster.add(user, this.#session);
    if (address.region !== undefined) roster.regions.set(this.#session.id, address.region);
  }

  /** All messages that the player has received, including those that `next` has returned or skipped. @returns {any[]} */
  get received() {
    return this.#messages.map(DECODERS[this.#format]);
  }

  /**
   * Calls a listener at each later event, so that a test can run a client's own logic on this player.
   * @template {keyof PlayerEvents} Name @param {Name} event @param {PlayerEvents[Name]} listener
   */
  on(event, listener) {
    checkKeys("event", { [event]: true }, Object.keys(this.#listeners));
    this.#listeners[event].add(listener);
  }

  /**
   * Waits for the next unread message, and returns it. With `match`, it skips messages until one matches. It rejects if the session ends
   * first, or after the option `timeout`.
   * @param {string | RegExp | object | ((message: any) => unknown)} [match] a function, a pattern for the text, or an equal message
   * @returns {Promise<any>}
   */
  async next(match) {
    const wanted = match === undefined ? "a message" : `a message like ${typeof match === "function" ? match : inspect(match)}`;
    let found;
    await this.#journal.until(`${wanted} to ${quote(this.user)}`, () => {
      while (this.#read < this.#messages.length) {
        const data = this.#messages[this.#read];
        this.#read++;
        found = DECODERS[this.#format](data);
        if (match instanceof RegExp ? String(data).search(match) >= 0 : matches(found, match)) return true;
      }
      this.#checkOpen(`wait for ${wanted}`);
      return false;
    });
    return found;
  }

  /**
   * Sends a message, and waits until the backend has handled and committed it, has given it up, or has closed the session. It rejects if
   * the player is dropped or already closed.
   * @param {unknown} message
   */
  async send(message) {
    this.#checkOpen("send");
    if (this.#session.status === "dropped") throw new Error(`send: ${quote(this.user)} is dropped; call reconnect first, or use post`);
    const seq = this.#session.send(this.#prepare(message, MAX_MESSAGE));
    this.#session.askForAck();
    await this.#journal.until(`the backend to handle a message of ${quote(this.user)}`, () => this.#session.completed >= seq || this.#session.end);
  }

  /**
   * Sends a message without waiting. A dropped player keeps a reliable one until it reconnects, and discards an unreliable one.
   * @param {unknown} message @param {{ unreliable?: boolean }} [options]
   */
  post(message, options = {}) {
    checkKeys("option", options, ["unreliable"]);
    this.#checkOpen("post");
    if (options.unreliable) this.#session.sendUnreliable(this.#prepare(message, FRAGMENT));
    else this.#session.send(this.#prepare(message, MAX_MESSAGE));
  }

  /** Breaks the connection without a goodbye, and waits for the handler `disconnect`. */
  async drop() {
    this.#checkStatus("drop", "connected");
    this.#session.drop();
    this.#note("dropped the connection");
    await this.#settle("drop");
  }

  /** Connects again, and waits for the handler `reconnect`, or for `join` if the session has ended. A refusal rejects with a CloseError. */
  async reconnect() {
    this.#checkStatus("reconnect", "dropped");
    this.#session.connect();
    this.#note("connects");
    await this.#settle("join");
    if (this.#session.end) throw this.#session.end;
  }

  /** Leaves the room, and waits for the handler `leave`. */
  async leave() {
    this.#checkStatus("leave", "connected");
    this.#session.leave();
    await this.#settle("leave");
  }

  /** Waits until the session is closed and `leave` has run, and returns the code and the reason. @returns {Promise<CloseError>} */
  async closed() {
    await this.#journal.until(`the session of ${quote(this.user)} to be closed`, () => this.#session.end);
    await this.#settle("leave");
    return /** @type {CloseError} */ (this.#session.end);
  }

  /** @param {string} action */
  #settle(action) {
    return this.#journal.until(`${quote(this.user)} to ${action}`, () => this.#roster.isSettled(this.user));
  }

  /**
   * Returns the bytes of a player's message, and adds it to the transcript as sent. If the test's format is "json", it encodes anything but
   * a string or bytes as JSON. It throws if the message exceeds `limit`.
   * @param {unknown} message @param {number} limit
   */
  #prepare(message, limit) {
    const needsJSON = this.#format === "json" && typeof message !== "string" && !ArrayBuffer.isView(message);
    const data = Buffer.from(checkMessage(needsJSON ? JSON.stringify(message) : /** @type {Data} */ (message), limit));
    this.#note(`sent ${show(data)}`);
    return data;
  }

  /** @param {string} action */
  #checkOpen(action) {
    const { end } = this.#session;
    if (end) throw new Error(`${action}: the session of ${quote(this.user)} was closed with code ${end.code} ${quote(end.message)}`);
  }

  /** @param {string} action @param {ClientSession["status"]} wanted */
  #checkStatus(action, wanted) {
    this.#checkOpen(action);
    if (this.#session.status !== wanted) throw new Error(`${action}: ${quote(this.user)} is ${this.#session.status}, but must be ${wanted}`);
  }
}

/** @param {unknown} message @param {unknown} match */
function matches(message, match) {
  if (typeof match === "function") return Boolean(match(message));
  return match === undefined || isDeepStrictEqual(message, match);
}
