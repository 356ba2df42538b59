/** @import { RoomState } from "./room.js" */

/** The pending promises of `room.keepLoadedUntil`. The node learns the age of the oldest, so that a move waits only for work that preceded it. */
export class BackgroundWork {
  #room;
  /** Oldest first. @type {Set<{ since: number }>} */
  #pending = new Set();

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
