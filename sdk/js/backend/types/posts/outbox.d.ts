/** @import { Post, StoredOutbox } from "./posts.js" */
import type { Post, StoredOutbox } from "./posts.js";
/** A room's unsent posts, as its next checkpoint will have them. sdk/internal/posts/outbox.go is its twin. */
export declare class Outbox {
    #private;
    /** @param {StoredOutbox} [stored] */
    constructor(stored?: StoredOutbox);
    get size(): number;
    get lastCounter(): number;
    /**
     * Throws a QuotaExceededError if this many further posts would exceed the outbox's limit on posts or bytes.
     * @param {number} count @param {number} bytes the size of all their data
     */
    checkSpace(count: number, bytes: number): void;
    /**
     * Adds a post to the outbox, with the next counter and the current time. The caller must have checked that there is space.
     * @param {string} target @param {Buffer} data must not change afterwards @param {bigint} epoch @param {string} [region]
     */
    add(target: string, data: Buffer, epoch: bigint, region?: string): void;
    /** @param {Post} post */
    remove(post: Post): void;
    /**
     * Returns the unsent posts, the room's name and the last counter for a checkpoint, or undefined if the room has never posted. The result
     * stays the same object until the posts change.
     * @param {string} name the room's name, or "". The result has it only while there are unsent posts
     */
    snapshot(name: string): StoredOutbox | undefined;
}
