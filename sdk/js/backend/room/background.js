import { createHash } from "node:crypto";
import { isPromise } from "node:util/types";
import { currentContext, runAs } from "./rejections.js";
/** @import { RoomState } from "./room.js" */

class BlockingError extends Error {
  name = "BlockingError";
}

/** The pending promises of `room.keepLoadedUntil`. The node learns the age of the oldest, so that a move waits only for work that preceded it. */
export class BackgroundWork {
  #room;
  /** Oldest first. @type {Set<{ since: number }>} */
  #pending = new Set();
  /** The numbers of the work that has blocked a backend. @type {number[]} */
  #skipped = [];

  /** @param {RoomState} room */
  constructor(room) {
    this.#room = room;
  }

  get isPending() {
    return this.#pending.size > 0;
  }

  /** The age of the oldest work in milliseconds, at least 1, or 0 if there is none. */
  get age() {
    const [oldest] = this.#pending;
    return oldest ? Math.floor(performance.now() - oldest.since) + 1 : 0;
  }

  /** @param {number} number */
  skip(number) {
    if (!this.#skipped.includes(number)) this.#skipped.push(number);
  }

  /** @template T @param {string} name @param {string} id @param {() => T} work @returns {T} */
  run(name, id, work) {
    if (typeof name !== "string" || typeof id !== "string" || typeof work !== "function") throw new TypeError("room.work takes a name, an ID and a function");
    const index = createHash("sha256").update(id).digest().readUIntBE(0, 6);
    if (this.#skipped.includes(index)) throw new BlockingError(`${name} blocked a backend for longer than functionTimeout, and does not run again`);

    /** @type {import("./blocking.js").Origin} */
    const origin = { room: this.#room, handler: "work", input: { index }, isPendingWork: true, parent: currentContext()?.origin };
    const end = () => void Object.assign(origin, { isPendingWork: false, parent: undefined });
    let result;
    try {
      result = runAs(origin, name, work);
    } finally {
      if (!isPromise(result)) end();
    }
    return isPromise(result) ? /** @type {T} */ (result.finally(end)) : result;
  }

  /** @param {PromiseLike<unknown>} promise */
  add(promise) {
    const room = this.#room, work = { since: performance.now() };
    const end = () => {
      if (room.lifetime.signal.aborted) return; // work that the room's departure has aborted is unfinished
      const [oldest] = this.#pending;
      this.#pending.delete(work);
      if (work === oldest) room.reminder.reportWork();
    };
    promise.then(end, end);
    this.#pending.add(work);
    if (this.#pending.size === 1) room.reminder.reportWork();
  }
}
