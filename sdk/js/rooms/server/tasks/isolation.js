/** A task's place in the queue. `release` may be called at any time, and repeatedly. @typedef {{ isGranted: boolean, release: () => void }} Turn */

/**
 * A fair readers-writer lock for the work of a backend's suspect tasks, across its rooms. Work that crashes the backend interrupts all
 * other work, so only an exclusive attempt tells a healthy suspect from a crashing one. Tasks that are not suspects never wait for it.
 */
export class TaskIsolation {
  /** The granted turns, and then the waiting ones. @type {Map<Turn, { isExclusive: boolean, onGranted: () => void }>} */
  #queue = new Map();

  /** @param {boolean} isExclusive @param {() => void} onGranted may run before this returns */
  request(isExclusive, onGranted) {
    /** @type {Turn} */
    const turn = {
      isGranted: false,
      release: () => {
        if (this.#queue.delete(turn)) this.#grant();
      },
    };
    this.#queue.set(turn, { isExclusive, onGranted });
    this.#grant();
    return turn;
  }

  #grant() {
    let isFirst = true;
    for (const [turn, { isExclusive, onGranted }] of this.#queue) {
      if (isExclusive && !isFirst) return;
      if (!turn.isGranted) {
        turn.isGranted = true;
        onGranted();
      }
      if (isExclusive) return;
      isFirst = false;
    }
  }
}
