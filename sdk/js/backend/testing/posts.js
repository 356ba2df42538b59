import { realSleep } from "./timers.js";
import { postSenders } from "../posts/sender.js";
import { expandDelta } from "../store/delta.js";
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
  /** Each writer's newest record that is not a delta, and so the base of its next one. @type {Map<string, Buffer>} */
  #bases = new Map();

  /**
   * Runs the creation of a file, and notes the posts of a new state or tombstone.
   * @param {string} folder @param {string} name @param {Buffer} data @param {() => Promise<boolean>} create
   */
  async watch(folder, name, data, create) {
    const record = /^\d+$/.test(name) ? decodeRecord(data, folder) : undefined;
    if (!record || record.kind === SEAL && record.previous) return create();

    const writer = `${folder} ${record.epoch}`;
    if (!record.delta) this.#bases.set(writer, data); // a create that throws may still take effect
    const state = record.delta ? expandDelta(record.delta, /** @type {Buffer} */ (this.#bases.get(writer)), folder) : record.state;
    const created = await create();
    if (created) this.#note(folder, state?.outbox?.posts ?? []);
    return created;
  }

  /** @param {string} folder @param {Post[]} posts its unsent ones */
  #note(folder, posts) {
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
