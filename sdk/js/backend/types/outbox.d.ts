/** @import { Post, StoredOutbox } from "./posts.js" */
import type { Post, StoredOutbox } from "./posts.js";
/** A room's unsent posts, as its next checkpoint will have them. sdk/outbox.go is its twin. */
export declare class Outbox {
    #private;
    /** @param {StoredOutbox} [stored] */
    constructor(stored?: StoredOutbox);
    get size(): number;
    get lastCounter(): number;
    /** Throws if the outbox is full. @param {string} target @param {Buffer} data must not change afterwards @param {bigint} epoch */
    add(target: string, data: Buffer, epoch: bigint): void;
    /** @param {Post} post */
    remove(post: Post): void;
    /** Returns the section for a checkpoint, which stays the same object until the posts change. @param {string} name the room's, or "" */
    snapshot(name: string): StoredOutbox | undefined;
}
