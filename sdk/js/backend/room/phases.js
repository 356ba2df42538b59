// Rooms that tick in the same turn of the event loop share a wake-up and a write to the tunnel.

/** A larger group would delay its first room's messages noticeably. */
const MAX_GROUP = 8;

/** @typedef {{ interval: number, start: number, size: number }} Group */

/** The groups that have space. @type {Set<Group>} */
const open = new Set();

/** One ticker's membership in a group of tickers with the same interval. */
export class SharedPhase {
  /** @type {Group | undefined} */
  #group;

  /** @param {number} interval @param {number} now */
  constructor(interval, now) {
    const group = this.#group = [...open].find((each) => each.interval === interval) ?? { interval, start: now, size: 0 };
    /** Ticks are due at whole intervals after this time. */
    this.start = group.start;
    if (++group.size < MAX_GROUP) open.add(group);
    else open.delete(group);
  }

  leave() {
    const group = this.#group;
    this.#group = undefined;
    if (!group) return;
    if (--group.size) open.add(group);
    else open.delete(group);
  }
}
