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
    for (const items of [this.#newest, this.#oldest]) {
      const index = items.lastIndexOf(item);
      if (index >= 0) return void items.splice(index, 1);
    }
  }
}
