/** @import { ErrorContext } from "./reporter.js" */

/** @typedef {{ at: number, function: string, user?: string, message: string }} RecentError */

const MAX_ROOMS = 200, MAX_PER_ROOM = 20;

/** The last exceptions of the rooms that have failed most recently on this backend. They outlast a room's unloading. */
export class RecentErrors {
  /** @type {Map<string, RecentError[]>} */
  #rooms = new Map();

  /** @param {ErrorContext} context @param {string} message */
  add({ room, function: name, user }, message) {
    const errors = [...this.of(room), { at: Date.now(), function: name, user, message }].slice(-MAX_PER_ROOM);
    this.#rooms.delete(room);
    this.#rooms.set(room, errors);
    const [oldest] = this.#rooms.keys();
    if (this.#rooms.size > MAX_ROOMS) this.#rooms.delete(oldest);
  }

  /** @param {string} room */
  of(room) {
    return this.#rooms.get(room) ?? [];
  }
}
