import type { BatchedPost, StoredSenders } from "./posts.js";
/**
 * The number, arrival time and outcome of the last post from each room that has posted to this one. The list ensures that no post is
 * handled twice. sdk/internal/posts/senders.go is the Go counterpart.
 */
export declare class SenderList {
    #private;
    /** @param {StoredSenders} [stored] */
    constructor(stored?: StoredSenders);
    /**
     * Returns undefined for a new post, and otherwise the outcome to answer without calling the handler: the recorded one for the sender's
     * last post, HANDLED for an earlier one, and TOO_OLD if the post may be from a forgotten sender.
     * @param {bigint} room @param {BatchedPost} post
     */
    earlierOutcome(room: bigint, post: BatchedPost): number | undefined;
    /** @param {bigint} room @param {BatchedPost} post @param {number} outcome */
    record(room: bigint, post: BatchedPost, outcome: number): void;
    /**
     * Marks the sender of a post that will be retried as recent. Otherwise `#horizon` could pass that post, whose retry would be TOO_OLD.
     * @param {bigint} room @param {BatchedPost} post
     */
    expect(room: bigint, post: BatchedPost): void;
    /** Removes the oldest senders until `keep` are left or the rest are recent, and raises `#horizon` to their latest arrival. */
    forgetOld(keep?: number): void;
    /**
     * Returns the list of senders and its horizon for a checkpoint, or undefined if no post has ever arrived. The result stays the same
     * object until the list changes.
     */
    snapshot(): StoredSenders | undefined;
}
