import { realSleep } from "./timers.js";
import { postSenders } from "../posts/sender.js";
import { SEAL, decodeRecord } from "../store/record.js";
/** @import { Room } from "../api.js" */
/** @import { Post } from "../posts/posts.js" */
/** @import { Journal } from "./journal.js" */

const POLL_MS = 2;

/** Knows whether a test's app has unsent posts, in a loaded room or in the store. It outlives the backends. */
export class PostWatch {
  /** The rooms of the running backend that the user's code has seen. @type {Set<Room>} */
  rooms = new Set();
  /** Each post that has reached the store, once. @type {Post[]} */
  committed = [];
  /** The counter of each folder's newest post in `committed`. @type {Map<string, number>} */
  #lastCounters = new Map();
  /** The store's folders whose newest state or tombstone has unsent posts. @type {Set<string>} */
  #folders = new Set();

  /**
   * Decodes a record that a backend has just created, and adds its folder to `#folders` if it has unsent posts, or else removes the folder.
   * It ignores other files, and seals that only point to an earlier state.
   * @param {string} folder @param {string} name @param {Buffer} data
   */
  created(folder, name, data) {
    const record = /^\d+$/.test(name) ? decodeRecord(data, folder) : undefined;
    if (!record || record.kind === SEAL && record.base) return;
    const posts = record.state.outbox?.posts ?? [];
    if (posts.length) this.#folders.add(folder);
    else this.#folders.delete(folder);

    for (const post of posts) {
      if (post.counter <= (this.#lastCounters.get(folder) ?? 0)) continue;
      this.#lastCounters.set(folder, post.counter);
      this.committed.push(post);
    }
  }

  /**
   * Waits until neither a loaded room nor the store has an unsent post, within the journal's timeout. Meanwhile it keeps hurrying the
   * commits of the rooms that have posts.
   * @param {Journal} journal
   */
  async settle(journal) {
    let waits = true;
    const poll = async () => {
      while (waits) {
        const busy = [...this.rooms].filter((room) => postSenders.get(room)?.hurry());
        if (!busy.length && !this.#folders.size) return;
        await realSleep(POLL_MS);
      }
    };
    try {
      await journal.result("the rooms' posts to arrive", poll());
    } finally {
      waits = false;
    }
  }
}
