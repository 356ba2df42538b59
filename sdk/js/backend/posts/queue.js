import { batchHeadSize, batchedSize } from "./posts.js";
import { UNKNOWN_KIND_REASON } from "../room/kinds.js";
import { MAX_RETRY_MS, RETRY_TIME_MS } from "../room/retries.js";
import { nextPause } from "../pacing/backoff.js";
/** @import { Post } from "./posts.js" */

const MIN_PAUSE_MS = 250;
export const MAX_PAUSE_MS = 30_000;
const MAX_BATCH = 32 << 10;
/** An idle room stays loaded for a try that is due within this time. It exceeds the time by which a node wakes a room early. */
const NEAR_MS = 3000;
/** After a post is given up, no other post of its queue is given up for its age during this time, so that those behind it get tried. */
const TURN_MS = 600_000;
/** How long a new backend gives up no post for its age. A post from a backup may be days old without ever having failed. */
const GRACE_MS = 3_600_000;

/** How long a try may be unanswered before it counts as stuck. An operator's inquiry waits for the results of younger tries. */
export const SLOW_TRY_MS = 1000;

/** A room's committed posts to one target, with the history of their tries. It has no timers and no I/O. sdk/post_queue.go is its twin. */
export class PostQueue {
  /** The posts, in the order of their numbers. @type {Post[]} */
  posts = [];
  /** When the next try is due. It is undefined unless the last try has failed. @type {number | undefined} */
  retryAt;
  /** Why the last try has failed, or "" if it has not failed. */
  problem = "";
  /** The milliseconds between the last try and the next. It is 0 unless the last has failed. */
  pause = 0;
  /** The highest counter among the posts that were sent in a try that got no response. The target may have handled those posts. */
  #lastUnanswered = 0;
  /** Until this time, no post is given up because of its age. */
  #turnEnds;

  /** @param {string} id the ID of the target room @param {number} startedAt when the backend started */
  constructor(id, startedAt) {
    this.id = id;
    this.#turnEnds = startedAt + GRACE_MS;
  }

  /** Returns the oldest posts that fit into one batch, and at least one, for the next try. @param {string} name the sender's */
  nextBatch(name) {
    let size = batchHeadSize(name), count = 0;
    for (const post of this.posts) {
      size += batchedSize(post);
      if (count > 0 && size > MAX_BATCH) break;
      count++;
    }
    return this.posts.slice(0, count);
  }

  /**
   * The region in which the next try opens the target: the first that one of the posts names. There is none after a backend did not know
   * the target's kind, because a rollout may not have reached that region.
   */
  get region() {
    if (this.problem.includes(UNKNOWN_KIND_REASON)) return undefined;
    return this.posts.find((post) => post.region)?.region;
  }

  /** @param {Post[]} batch */
  noteUnanswered(batch) {
    this.#lastUnanswered = Math.max(this.#lastUnanswered, batch[batch.length - 1].counter);
  }

  /**
   * Reports whether an earlier try may have reached the target's handler: the post is from another epoch, or a try of it got no response.
   * @param {Post} post @param {bigint} epoch the room's present one
   */
  mayBeHandled(post, epoch) {
    return post.epoch !== epoch || post.counter <= this.#lastUnanswered;
  }

  succeeded() {
    this.pause = 0;
    this.retryAt = undefined;
    this.problem = "";
  }

  /** Marks this new queue as if a try had failed, with the next try due at `until`. @param {number} until @param {string} problem */
  wait(until, problem) {
    this.failed(problem);
    this.retryAt = until;
  }

  /** @param {string} problem */
  failed(problem) {
    this.problem = problem;
    this.pause = nextPause(this.pause, MIN_PAUSE_MS, MAX_PAUSE_MS);
    this.retryAt = Date.now() + this.pause;
  }

  /**
   * Returns the posts at the front of the queue that are given up after a failed try: the tried ones that are too old, and those that an
   * operator has given up. They stay in the queue until the room has been told. If there are any, no further post is given up for its age
   * during TURN_MS.
   * @param {number} tried the number of posts in that try @param {number} givenUpTo the counter up to which an operator has given them up
   */
  giveUp(tried, givenUpTo) {
    const now = Date.now(), hadTheirTurn = now >= this.#turnEnds;
    const isOld = (/** @type {Post} */ post, /** @type {number} */ i) => hadTheirTurn && i < tried && now - post.time > RETRY_TIME_MS;
    const firstKept = this.posts.findIndex((post, i) => post.counter > givenUpTo && !isOld(post, i));
    if (firstKept !== 0) this.#turnEnds = now + TURN_MS;
    return firstKept < 0 ? this.posts : this.posts.slice(0, firstKept);
  }

  /** Whether the next try is far enough away for an idle room to rest, which means to be released until its reminder loads it again. */
  get allowsRest() {
    return this.retryAt !== undefined && this.retryAt - Date.now() >= NEAR_MS;
  }

  /**
   * When a resting room must be loaded to retry this target: now if no try has failed, and otherwise after half the age of the oldest
   * post, at most MAX_RETRY_MS, but not before `retryAt`. The age stands in for the backoff's pause, which is lost while the room rests.
   */
  get wakeTime() {
    const now = Date.now();
    if (this.retryAt === undefined || !this.posts.length) return now;
    return Math.max(this.retryAt, now + Math.min(Math.floor((now - this.posts[0].time) / 2), MAX_RETRY_MS));
  }
}
