import { HANDLED, TOO_OLD, encodeSenders, isAfter } from "./posts.js";
/** @import { BatchedPost, Sender, StoredSenders } from "./posts.js" */

/** A room forgets its oldest senders beyond MAX_SENDERS, and all once it is deleted, but none that has posted within the last RECENT_MS. */
const MAX_SENDERS = 4096, RECENT_MS = 600_000;
/** How far a sender's clock may be ahead of its target's. */
const CLOCK_SKEW_MS = 60_000;

/**
 * The number, arrival time and outcome of the last post from each room that has posted to this one. The list ensures that no post is
 * handled twice. sdk/internal/posts/senders.go is the Go counterpart.
 */
export class SenderList {
  /** The senders by room ID, with the oldest arrival first. Entries are replaced, and never modified. @type {Map<bigint, Sender>} */
  #byRoom;
  /** An upper bound on when the forgotten senders' posts were made or arrived, or 0 if no sender has been forgotten. */
  #horizon;
  /** The last result of `snapshot`. @type {StoredSenders | undefined} */
  #snapshot;
  #hasChanged = false;

  /** @param {StoredSenders} [stored] */
  constructor(stored) {
    this.#byRoom = new Map(stored?.list.map((sender) => [sender.room, sender]));
    this.#horizon = stored?.horizon ?? 0;
    this.#snapshot = stored;
  }

  /**
   * Returns undefined for a new post, and otherwise the outcome to answer without calling the handler: the recorded one for the sender's
   * last post, HANDLED for an earlier one, and TOO_OLD if the post may be from a forgotten sender.
   * @param {bigint} room @param {BatchedPost} post
   */
  earlierOutcome(room, post) {
    const last = this.#byRoom.get(room);
    if (!last) return this.#horizon && post.time <= this.#horizon ? TOO_OLD : undefined;
    if (isAfter(post, last)) return undefined;
    return isAfter(last, post) ? HANDLED : last.outcome; // a sender goes on only after it has committed a post's failure
  }

  /** @param {bigint} room @param {BatchedPost} post @param {number} outcome */
  record(room, post, outcome) {
    this.#renew({ room, epoch: post.epoch, counter: post.counter, outcome }, post);
  }

  /**
   * Marks the sender of a post that will be retried as recent. Otherwise `#horizon` could pass that post, whose retry would be TOO_OLD.
   * @param {bigint} room @param {BatchedPost} post
   */
  expect(room, post) {
    this.#renew(this.#byRoom.get(room) ?? { room, epoch: post.epoch, counter: post.counter - 1, outcome: HANDLED }, post);
  }

  /**
   * Stores a sender at the end of the list with a new arrival time, and forgets old senders beyond MAX_SENDERS. If the sender's clock is
   * ahead, the post's own time counts as the arrival, so that a duplicate of the post is TOO_OLD once the sender is forgotten.
   * @param {Omit<Sender, "arrival">} sender @param {BatchedPost} post
   */
  #renew(sender, { time }) {
    const now = Date.now(), arrival = Math.min(Math.max(now, time), now + CLOCK_SKEW_MS);
    this.#byRoom.delete(sender.room);
    this.#byRoom.set(sender.room, { ...sender, arrival });
    this.#hasChanged = true;
    this.forgetOld(MAX_SENDERS);
  }

  /** Removes the oldest senders until `keep` are left or the rest are recent, and raises `#horizon` to their latest arrival. */
  forgetOld(keep = 0) {
    for (const { room, arrival } of this.#byRoom.values()) {
      if (this.#byRoom.size <= keep || Date.now() - arrival <= RECENT_MS) return;
      this.#byRoom.delete(room);
      this.#horizon = Math.max(this.#horizon, arrival);
      this.#hasChanged = true;
    }
  }

  /**
   * Returns the list of senders and its horizon for a checkpoint, or undefined if no post has ever arrived. The result stays the same
   * object until the list changes.
   */
  snapshot() {
    if (!this.#hasChanged) return this.#snapshot;
    const senders = { horizon: this.#horizon, list: [...this.#byRoom.values()] };
    this.#snapshot = { ...senders, bytes: encodeSenders(senders, this.#snapshot) };
    this.#hasChanged = false;
    return this.#snapshot;
  }
}
