/** @import { Log } from "./backend.js" */

const INTERVAL_MS = 10_000;

/** One kind of warning that many rooms may cause at once. It lets one line pass per interval, and counts the rest. */
export class LimitedWarning {
  #log;
  #quietUntil = 0;
  #skipped = 0;

  /** @param {Log} log */
  constructor(log) {
    this.#log = log;
  }

  /** @param {string} line */
  warn(line) {
    const now = performance.now();
    if (now < this.#quietUntil) {
      this.#skipped++;
      return;
    }
    this.#log.warn(this.#skipped ? `${line} (and ${this.#skipped} similar warnings)` : line);
    this.#quietUntil = now + INTERVAL_MS;
    this.#skipped = 0;
  }
}
