/** A set of strings, each of which expires a fixed time after it was last added. */
export class RecentKeys {
  #lifetime;
  /** When each key expires, earliest first. @type {Map<string, number>} */
  #ends = new Map();

  /** @param {number} lifetime in milliseconds */
  constructor(lifetime) {
    this.#lifetime = lifetime;
  }

  get size() {
    this.#dropExpired();
    return this.#ends.size;
  }

  /** @param {string} key */
  has(key) {
    return (this.#ends.get(key) ?? 0) > performance.now();
  }

  /** Adds a key to the set, or restarts its lifetime, and drops the expired keys. @param {string} key */
  add(key) {
    this.#dropExpired();
    this.#ends.delete(key);
    this.#ends.set(key, performance.now() + this.#lifetime);
  }

  clear() {
    this.#ends.clear();
  }

  #dropExpired() {
    for (const key of this.#ends.keys()) {
      if (this.has(key)) return;
      this.#ends.delete(key);
    }
  }
}
