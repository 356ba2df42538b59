import { RecentKeys } from "../collections/recent.js";

/** Limits the rate of one kind of log line. It lets one line per key and interval pass, and counts the rest. */
export class LimitedWarning {
  /** The keys whose last line is less than an interval old. */
  #recent;
  #maxKeys;
  /** The number of lines, of any key, that were dropped since the last line passed. */
  #skipped = 0;

  /** @param {number} intervalMs @param {number} [maxKeys] how many different keys may have a line in one interval */
  constructor(intervalMs, maxKeys = Infinity) {
    this.#recent = new RecentKeys(intervalMs);
    this.#maxKeys = maxKeys;
  }

  /**
   * Calls `print` with the number of lines dropped since the last printed one. If the key has had a line within the interval, or `maxKeys`
   * keys have, it does not call `print`, and counts the line as dropped.
   * @param {(skipped: number) => void} print
   */
  write(print, key = "") {
    if (this.#recent.has(key) || this.#recent.size >= this.#maxKeys) {
      this.#skipped++;
      return;
    }

    const skipped = this.#skipped;
    this.#skipped = 0;
    this.#recent.add(key);
    print(skipped);
  }

  /** Forgets which keys have had a log line recently, so that the next line of each key passes. */
  reset() {
    this.#recent.clear();
  }
}
