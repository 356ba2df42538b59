import { allowPeeks, createAndPeek } from "../store/peek.js";
import { assumeChecked } from "../store/store.js";
/** @import { BackgroundCreator, Bucket } from "../store/store.js" */

/**
 * Wraps a bucket while a room is opened, to save two round trips: it can reuse a listing, and checks the store's ID during a listing.
 * @implements {Bucket}
 */
export class OpeningBucket {
  /**
   * If true, the next `list` returns the previous listing, or an empty one if there was none, without asking the store. That is safe for
   * the first listing of `openStore`, which may be of any age anyway, because a backend can pause after it.
   */
  repeatsListing = false;
  #bucket;
  /** @type {string[]} */
  #listing = [];

  /** @param {Bucket & BackgroundCreator} bucket one that has passed `checkStore` @param {() => Promise<void>} [confirm] */
  constructor(bucket, confirm) {
    this.#bucket = bucket;
    /** An optional function that checks the store's ID. `list` calls it concurrently with each listing. */
    this.confirm = confirm;
    this.create = bucket.create.bind(bucket);
    this.read = bucket.read.bind(bucket);
    this.delete = bucket.delete.bind(bucket);
    this.createInBackground = bucket.createInBackground?.bind(bucket);
    allowPeeks(this, (...args) => createAndPeek(bucket, ...args));
    assumeChecked(this);
  }

  /** @param {string} folder */
  async list(folder) {
    if (this.repeatsListing) {
      this.repeatsListing = false;
      return this.#listing;
    }

    const [confirmed, listed] = await Promise.allSettled([this.confirm?.(), this.#bucket.list(folder)]);
    if (confirmed.status === "rejected") throw confirmed.reason;
    if (listed.status === "rejected") throw listed.reason;
    this.#listing = listed.value;
    return listed.value;
  }
}
