/** @import { Post, StoredOutbox } from "./posts.js" */
import type { Post, StoredOutbox } from "./posts.js";
/** A room's unsent posts, as its next checkpoint will have them. sdk/internal/posts/outbox.go is its twin. */
export declare class Outbox {
    #private;
    /** @param {StoredOutbox} [stored] */
    constructor(stored?: StoredOutbox);
    get size(): number;
    get lastCounter(): number;
    /** Throws unless this many further posts fit. @param {number} count @param {number} bytes the size of all their data */
    checkSpace(count: number, bytes: number): void;
    /** Adds a post for which there is space. @param {string} target @param {Buffer} data must not change afterwards @param {bigint} epoch */
    add(target: string, data: Buffer, epoch: bigint): void;
    /** @param {Post} post */
    remove(post: Post): void;
    /**
     * Returns the unsent posts and the last counter for a checkpoint. The result stays the same object until the posts change.
     * @param {string} name the room's, or ""
     */
    snapshot(name: string): StoredOutbox | undefined;
}
