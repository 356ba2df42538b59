import type { BatchedPost, StoredSenders } from "./posts.js";
/**
 * The last post of each room that has posted to this one. The list ensures that no post is handled twice. sdk/internal/posts/senders.go
 * is the Go counterpart.
 */
export declare class SenderList {
    #private;
    /** @param {StoredSenders} [stored] */
    constructor(stored?: StoredSenders);
    /** Returns the outcome of a post that must not reach the handler, or undefined for a new one. @param {bigint} room @param {BatchedPost} post */
    earlierOutcome(room: bigint, post: BatchedPost): number | undefined;
    /** @param {bigint} room @param {BatchedPost} post @param {number} outcome */
    record(room: bigint, post: BatchedPost, outcome: number): void;
    /**
     * Marks the sender of a post that will be retried as recent. Otherwise `#horizon` could pass that post, whose retry would be TOO_OLD.
     * @param {bigint} room @param {BatchedPost} post
     */
    expect(room: bigint, post: BatchedPost): void;
    /** Forgets the oldest senders that are not recent, until the given number is left. */
    forgetOld(keep?: number): void;
    /** Returns the list of senders and its horizon for a checkpoint. The result stays the same object until the list changes. */
    snapshot(): StoredSenders | undefined;
}
