// Keeps rooms from loading out of a store that has gone back to an older copy. sdk/internal/commit/generation.go has the same rules.

import { readGeneration } from "../store/marks.js";
/** @import { Bucket } from "../store/store.js" */

/** How long later loads may join a pending listing. An older one may be on a dead connection. */
const SHARE_LISTING_MS = 1000;

/** The store has a lower generation than the backend has seen there. */
export class RewoundError extends Error {
  constructor() {
    super("the store has been replaced by an older copy; see `trunkline backends`");
  }
}

/** Compares the store's generation with the highest that the backend has seen. StoreOwnership decides what a lower one means. */
export class GenerationGuard {
  onRewound = () => {};
  #bucket;
  #seen = 0;
  /** @type {{ start: number, result: Promise<void> } | undefined} */
  #pending;

  /** @param {Bucket} bucket */
  constructor(bucket) {
    this.#bucket = bucket;
  }

  /** Starts over after a verdict. @param {number} generation the one that the backend has raised, or 0 to turn the checks off */
  reset(generation) {
    this.#seen = generation;
    this.#pending = undefined;
  }

  /** Throws a RewoundError or the bucket's error. Concurrent calls share a listing. @returns {Promise<void>} */
  async check() {
    if (!this.#seen) return;
    const start = performance.now();
    if (this.#pending && start - this.#pending.start < SHARE_LISTING_MS) return this.#pending.result;

    const pending = { start, result: this.#compare() };
    this.#pending = pending;
    try {
      await pending.result;
    } finally {
      if (this.#pending === pending) this.#pending = undefined;
    }
  }

  async #compare() {
    const seen = this.#seen; // the listing may miss a raise that ends after its start
    const generation = await readGeneration(this.#bucket);
    const wasCleanedUp = generation === 0;
    if (generation < seen && !wasCleanedUp) {
      this.onRewound();
      throw new RewoundError();
    }
    if (this.#seen) this.#seen = Math.max(this.#seen, generation);
  }
}
