// Decides which Idempotency-Keys and remembered responses a room evicts when its list is full. docs/internals/design/store.md has the
// rules.

/** @typedef {{ bytes: Buffer, caller: string, time: number }} Entry an encoded keyed request, a hash of its sender, and its Unix seconds */

/** The age in seconds below which an Idempotency-Key counts as recent, which protects it from most evictions. */
const PROMPT_RETRY_SECONDS = 600;

export const unixTime = () => Math.floor(Date.now() / 1000);

/** @param {Entry} entry */
export const isRecent = ({ time }) => unixTime() - time < PROMPT_RETRY_SECONDS;

/** Sums the costs of a room's keyed requests for each caller, against a limit on entries or on bytes, and chooses which one to evict. */
export class KeyBudget {
  /** The cost of each entry, oldest first. @type {Map<Entry, number>} */
  #costs = new Map();
  /** @type {Map<string, number>} */
  #shares = new Map();
  #total = 0;
  #bounds;

  /**
   * The total cost may exceed `limit` up to `ceiling` while all entries are recent, unless `ceiling` is 0. A caller's share is the cost of
   * its entries. One whose share is at most `floor` is singled out for eviction only while the total exceeds the ceiling.
   * @param {{ limit: number, floor: number, ceiling: number }} bounds
   */
  constructor(bounds) {
    this.#bounds = bounds;
  }

  /** @param {Entry} entry @param {number} cost */
  add(entry, cost) {
    this.#costs.set(entry, cost);
    this.#charge(entry.caller, cost);
  }

  /** @param {Entry} entry */
  remove(entry) {
    this.#charge(entry.caller, -(this.#costs.get(entry) ?? 0));
    this.#costs.delete(entry);
  }

  /**
   * Returns the keyed request to evict: the oldest one, or the oldest of the caller with the largest share if that share is too large. It
   * returns undefined if the total is within the limit, or if all entries are recent, fit under the ceiling, and no share is too large.
   */
  loser() {
    const { limit, floor, ceiling } = this.#bounds;
    if (this.#total <= limit) return undefined;

    let largest = 0;
    for (const share of this.#shares.values()) largest = Math.max(largest, share);
    const [oldest] = this.#costs.keys(), allRecent = isRecent(oldest);
    if (largest > limit / 4 || allRecent && (largest > floor || ceiling > 0 && this.#total > ceiling)) {
      for (const entry of this.#costs.keys()) if (this.#shares.get(entry.caller) === largest) return entry;
    }
    return allRecent && this.#total <= ceiling ? undefined : oldest;
  }

  /** @param {string} caller @param {number} cost */
  #charge(caller, cost) {
    const share = (this.#shares.get(caller) ?? 0) + cost;
    this.#total += cost;
    if (share) this.#shares.set(caller, share);
    else this.#shares.delete(caller);
  }
}
