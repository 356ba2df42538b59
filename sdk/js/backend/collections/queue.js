/**
 * A first-in, first-out queue. Array.shift would take linear time for long queues.
 * @template T
 */
export class Queue {
  /** @type {T[]} */
  #newest = [];
  /** In reverse order. @type {T[]} */
  #oldest = [];

  get length() {
    return this.#newest.length + this.#oldest.length;
  }

  /** @param {T} item */
  push(item) {
    this.#newest.push(item);
  }

  peek() {
    if (!this.#oldest.length) [this.#oldest, this.#newest] = [this.#newest.reverse(), this.#oldest];
    return this.#oldest.at(-1);
  }

  shift() {
    this.peek();
    return this.#oldest.pop();
  }

  /** Returns the items, oldest first. */
  toArray() {
    return [...this.#oldest].reverse().concat(this.#newest);
  }

  /** @param {T} item */
  remove(item) {
    this.removeLast((other) => other === item);
  }

  /** Removes the newest item that matches, if any. @param {(item: T) => boolean} matches */
  removeLast(matches) {
    const newer = this.#newest.findLastIndex(matches);
    if (newer >= 0) return void this.#newest.splice(newer, 1);
    const older = this.#oldest.findIndex(matches);
    if (older >= 0) this.#oldest.splice(older, 1);
  }

  /** Moves the items that match ahead of the others. Both groups keep their order. @param {(item: T) => boolean} matches */
  moveToFront(matches) {
    const items = this.toArray();
    this.#newest = items.filter((item) => !matches(item));
    this.#oldest = items.filter(matches).reverse();
  }
}
