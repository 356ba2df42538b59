import { Queue } from "../collections/queue.js";
import { DeadlockCheck } from "../room/deadlock.js";
/** @import { RoomState } from "../room/room.js" */

const DEADLOCK = "committed: the commit starts only after this handler has returned; call room.committed().then(...) instead of awaiting it";

/** The pending calls of `room.committed`. Each asks for a commit, and resolves with whether the store has the room's changes. */
export class Confirmations {
  #room;
  /**
   * The calls' resolvers, or undefined after the room's last commit. A long-lived Set would keep deleted ones until a full collection.
   * @type {Queue<(isStored: boolean) => void> | undefined}
   */
  #open = new Queue();
  #deadlocks;

  /** @param {RoomState} room */
  constructor(room) {
    this.#room = room;
    this.#deadlocks = new DeadlockCheck(room, DEADLOCK);
  }

  /** @param {boolean} isLazy @returns {Promise<boolean>} */
  add(isLazy) {
    const room = this.#room, { stored, commits } = room;
    if (!stored) throw new Error("committed: the backend has no store; set the option store");
    if (!commits || !this.#open) return Promise.resolve(false); // a rollout's copy of a room never commits

    return this.#deadlocks.wait((resolve) => {
      this.#open?.push(resolve);
      if (isLazy) commits.requireSoon();
      else commits.hurry();
      commits.after((saved) => {
        if (this.#open?.peek() === resolve) this.#open.shift();
        else this.#open?.remove(resolve);
        resolve(saved && Boolean(stored.committed.content || room.deletion || stored.isDeferred)); // the commit of a new room may have written nothing
      });
    });
  }

  /** Resolves the pending calls of `room.committed`, and all later ones, with false. Call it after the room's last commit. */
  end() {
    this.#open?.toArray().forEach((resolve) => resolve(false));
    this.#open = undefined;
  }
}
