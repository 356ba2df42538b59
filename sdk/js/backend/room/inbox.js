// Decides which of a room's tasks runs next. Tasks keep their order, with two exceptions: a due tick goes first, and the tasks of a user
// who has exceeded the fair share are held back while the others go on.

import { Queue } from "../collections/queue.js";
import { steppedRooms } from "./ticker.js";
/** @import { RoomState, Task } from "./room.js" */
/** @import { Router } from "../router.js" */

/**
 * A task and its rules.
 * @typedef {object} Entry
 * @property {Task} task
 * @property {string} payer the user who has caused the task, or "". A user's tasks keep their order, except for unreliable messages
 * @property {"tick" | "unreliable" | "barrier" | undefined} type a barrier runs after all earlier tasks, even those that are held back
 * @property {(() => void) | undefined} onHold frees what the task would otherwise keep from other users while it is held back
 */

/** A user who is held back for this long is logged. */
const LOG_AFTER_MS = 1000;

/** A tick takes the unreliable messages along, because they are its inputs. @param {Entry} entry */
const goesWithTick = ({ type }) => type === "tick" || type === "unreliable";

/** The tasks that are held back for one user. Of the unreliable messages, it keeps only the newest. */
class HeldTasks {
  since = performance.now();
  /** @type {Queue<Entry>} */
  reliable = new Queue();
  /** @type {Entry | undefined} */
  unreliable;
  #tookUnreliable = false;

  get length() {
    return this.reliable.length + (this.unreliable ? 1 : 0);
  }

  /** @param {Entry} entry */
  push(entry) {
    if (entry.type === "unreliable") this.unreliable = entry;
    else this.reliable.push(entry);
  }

  /** Alternates between the two types, so that a player with a backlog of calls can still steer. */
  shift() {
    const { unreliable } = this;
    if (!unreliable || this.#tookUnreliable && this.reliable.length) {
      this.#tookUnreliable = false;
      return this.reliable.shift();
    }
    this.#tookUnreliable = true;
    this.unreliable = undefined;
    return unreliable;
  }
}

/** The waiting tasks of one room. */
export class Inbox {
  #room;
  #router;
  /** @type {Queue<Entry>} */
  #queue = new Queue();
  /** By user, in round-robin order. @type {Map<string, HeldTasks>} */
  #held = new Map();
  #tookHeld = false;
  #dueTicks = 0;
  /** The milliseconds that other tasks may run before a tick overtakes them again. Slow ticks thus leave them half of the room's time. */
  #owed = 0;

  /** @param {RoomState} room @param {Router} router */
  constructor(room, router) {
    this.#room = room;
    this.#router = router;
  }

  /** The number of tasks that are not held back. */
  get length() {
    return this.#queue.length;
  }

  /** The number of a user's tasks that are held back. @param {string} user */
  countHeld(user) {
    return this.#held.get(user)?.length ?? 0;
  }

  /** The milliseconds until a task that is held back may run, or Infinity if there is none. */
  get delay() {
    let delay = Infinity;
    for (const user of this.#held.keys()) delay = Math.min(delay, this.#router.fairShare.delayFor(user));
    return delay;
  }

  /** @param {Entry} entry */
  push(entry) {
    if (entry.type === "tick") this.#dueTicks++;
    this.#queue.push(entry);
  }

  /** Removes a task other than a tick, unless it has started. @param {Task} task */
  remove(task) {
    /** @param {Entry} entry */
    const matches = (entry) => entry.task === task;
    this.#queue.removeLast(matches);
    for (const [user, held] of this.#held) {
      held.reliable.removeLast(matches);
      if (!held.length) this.#held.delete(user);
    }
  }

  /** Removes and returns the next task, or returns undefined if none may run yet. */
  take() {
    const entry = this.#takeForTick() ?? this.#takeInTurn();
    if (!entry) this.#owed = 0;
    else if (entry.type === "tick") this.#dueTicks--;
    return entry;
  }

  /** Records how long a task has run. @param {Entry} entry @param {number} ms */
  ran({ type }, ms) {
    this.#owed = type === "tick" ? ms : this.#owed - ms;
  }

  /** Reports whether to skip work that a tick would do for a user, and logs that. @param {string} user */
  skipsWorkOf(user) {
    const skips = this.#router.fairShare.isFarBeyond(user) && this.#mayHold;
    if (skips) this.#warn(user, "dropping the inputs");
    return skips;
  }

  /** Takes a due tick, or an unreliable message that precedes it. */
  #takeForTick() {
    if (!this.#dueTicks || this.#owed > 0) return undefined;
    if (!goesWithTick(/** @type {Entry} */ (this.#queue.peek()))) this.#queue.moveToFront(goesWithTick);
    return this.#takeQueued();
  }

  /** Alternates between the queue and the users who are held back, so that neither starves the other. */
  #takeInTurn() {
    const entry = this.#held.size && !this.#tookHeld ? this.#takeHeld() : undefined;
    this.#tookHeld = Boolean(entry);
    return entry ?? this.#takeQueued() ?? this.#takeHeld();
  }

  #takeQueued() {
    for (let entry = this.#queue.peek(); entry; entry = this.#queue.peek()) {
      const waitsForHeld = this.#held.size > 0 && (entry.type === "barrier" || !this.#mayHold);
      if (waitsForHeld) return this.#takeHeld(true);
      this.#queue.shift();
      if (!this.#mustHold(entry)) return entry;
      this.#hold(entry);
    }
    return undefined;
  }

  /** A leaving room runs no handlers, and a test's result must not depend on the machine's load. */
  get #mayHold() {
    return this.#room.runsHandlers && !steppedRooms.has(this.#room.api);
  }

  /** @param {Entry} entry */
  #mustHold({ payer, type }) {
    if (!payer) return false;
    const { fairShare } = this.#router, held = this.#held.get(payer);
    if (type === "unreliable") return Boolean(held?.unreliable) || fairShare.delayFor(payer) > 0 && this.#mayHold;
    return Boolean(held) || fairShare.isGreedy(payer) && this.#mayHold;
  }

  /** @param {Entry} entry */
  #hold(entry) {
    const held = this.#held.get(entry.payer) ?? new HeldTasks();
    this.#held.set(entry.payer, held);
    held.push(entry);
    entry.onHold?.();
  }

  #takeHeld(ignoresDelay = false) {
    for (const [user, held] of this.#held) {
      if (!ignoresDelay && this.#router.fairShare.delayFor(user) > 0) {
        if (performance.now() - held.since > LOG_AFTER_MS) this.#warn(user, "delaying the messages");
        continue;
      }
      const entry = held.shift();
      this.#held.delete(user);
      if (held.length) this.#held.set(user, held);
      return entry;
    }
    return undefined;
  }

  /** @param {string} user @param {string} action */
  #warn(user, action) {
    const { log, shareWarnings } = this.#router;
    shareWarnings.write(() => {
      log.warn(`trunkline: ${action} of user ${JSON.stringify(user)} in room ${this.#room.label}, because they take too much CPU time`);
    });
  }
}
