import { batchHeadSize, batchedSize } from "./posts.js";
/** @import { Post } from "./posts.js" */

const MIN_PAUSE_MS = 250, MAX_PAUSE_MS = 30_000;
const MAX_BATCH = 32 << 10;
/** An idle room stays loaded for a try that is due within this time. It exceeds the time by which a node wakes a room early. */
const NEAR_MS = 3000;

/** The longest that a room rests while it has unsent posts. */
export const MAX_REST_MS = MAX_PAUSE_MS;

/** A room's committed posts to one target, with the history of their tries. It has no timers and no I/O. sdk/post_queue.go is its twin. */
export class PostQueue {
  /** In the order of their numbers. @type {Post[]} */
  posts = [];
  /** When the next try is due. It is undefined unless the last try has failed. @type {number | undefined} */
  retryAt;
  /** Whether the target has found a batch too large, so that each has one post. */
  singly = false;
  /** The milliseconds between the last try and the next. It is 0 unless the last has failed. */
  pause = 0;
  /** The counter of the last post that was in a try without a response. */
  #lastUnanswered = 0;

  /** @param {string} id the target's */
  constructor(id) {
    this.id = id;
  }

  /** Returns the posts of the next try. @param {string} name the sender's @param {number} maxMessage */
  nextBatch(name, maxMessage) {
    const limit = this.singly ? 0 : Math.min(MAX_BATCH, maxMessage);
    let size = batchHeadSize(name), count = 0;
    for (const post of this.posts) {
      size += batchedSize(post);
      if (count > 0 && size > limit) break;
      count++;
    }
    return this.posts.slice(0, count);
  }

  /** @param {Post[]} batch */
  noteUnanswered(batch) {
    this.#lastUnanswered = Math.max(this.#lastUnanswered, batch[batch.length - 1].counter);
  }

  /** Reports whether an earlier try may have reached the target's handler. @param {Post} post @param {bigint} epoch the room's present one */
  mayBeHandled(post, epoch) {
    return post.epoch !== epoch || post.counter <= this.#lastUnanswered;
  }

  succeeded() {
    this.pause = 0;
    this.retryAt = undefined;
  }

  failed() {
    this.pause = Math.min(2 * this.pause || MIN_PAUSE_MS, MAX_PAUSE_MS);
    this.retryAt = Date.now() + this.pause;
  }

  /** Whether the next try is far enough away for an idle room to rest. */
  get allowsRest() {
    return this.retryAt !== undefined && this.retryAt - Date.now() >= NEAR_MS;
  }

  /** When a resting room must be loaded for this target. A rest forgets the pause, so the age of the oldest post stands in for it. */
  get wakeTime() {
    const now = Date.now();
    if (this.retryAt === undefined || !this.posts.length) return now;
    return Math.max(this.retryAt, now + Math.min(Math.floor((now - this.posts[0].time) / 2), MAX_REST_MS));
  }
}
