import { allowPeeks, createAndPeek } from "../store/peek.js";
/** @import { Bucket } from "../store/store.js" */

/** How many of a room's files may wait for their deletion before its commits wait too. */
const MAX_OBSOLETE_FILES = 256;

/**
 * A room's bucket that deletes in the background, so that no acknowledgement waits for that. Fencing depends on the order of a room's
 * deletions but not on their time, so a failed deletion delays the later ones until it is repeated.
 * @implements {Bucket}
 */
export class Cleaner {
  #bucket;
  /** The files that wait for their deletion or creation, oldest first. @type {{ folder: string, name: string, isNew?: boolean }[]} */
  #files = [];
  /** The running deletion of the oldest file, or undefined if none runs. @type {Promise<void> | undefined} */
  #running;

  /** @param {Bucket} bucket */
  constructor(bucket) {
    this.#bucket = bucket;
    this.create = bucket.create.bind(bucket);
    this.read = bucket.read.bind(bucket);
    this.list = bucket.list.bind(bucket);
    allowPeeks(this, (...args) => createAndPeek(bucket, ...args));
  }

  /** @param {string} folder @param {string} name */
  async delete(folder, name) {
    await this.drain(MAX_OBSOLETE_FILES - 1);
    this.#files.push({ folder, name });
    this.#start();
  }

  /**
   * Queues the creation of a room's marker, so that no acknowledgement waits for it, and no later deletion precedes it.
   * @param {string} folder @param {string} name
   */
  createInBackground(folder, name) {
    this.#files.push({ folder, name, isNew: true });
    this.#start();
  }

  /** Starts or resumes the queued deletions. It resolves when at most `left` files still wait, and rejects if a deletion fails. */
  async drain(left = 0) {
    while (this.#files.length > left) {
      this.#start();
      await this.#running;
    }
  }

  #start() {
    if (this.#running || !this.#files.length) return;
    const { folder, name, isNew } = this.#files[0];
    const change = isNew ? this.#bucket.create(folder, name, Buffer.alloc(0)) : this.#bucket.delete(folder, name);
    this.#running = change.then(() => {
      this.#running = undefined;
      this.#files.shift();
      this.#start();
    }, (error) => {
      this.#running = undefined;
      throw error;
    });
    this.#running.catch(() => {}); // the next commit retries a failed deletion
  }
}
