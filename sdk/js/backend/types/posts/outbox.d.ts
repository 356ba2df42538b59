import type { DeadLetter } from "./dead-letters.js";
import type { Post, StoredOutbox } from "./posts.js";
/** A room's unsent posts, as its next checkpoint will have them. sdk/internal/posts/outbox.go is its twin. */
export declare class Outbox {
    #private;
    /** @param {StoredOutbox} [stored] */
    constructor(stored?: StoredOutbox);
    get size(): number;
    get lastCounter(): number;
    /** @returns {readonly DeadLetter[]} */
    get deadLetters(): readonly DeadLetter[];
    /** Whether the outbox may yet send a post, so that a deleted room must keep its name and kind. */
    get needsSender(): boolean;
    get isHalfFull(): boolean;
    /** @param {number} count @param {number} bytes the size of all their data */
    hasSpace(count: number, bytes: number): boolean;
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
    /** Keeps a dead letter, and reports whether there was space. @param {DeadLetter} letter */
    addDeadLetter(letter: DeadLetter): boolean;
    /** @param {DeadLetter} letter */
    removeDeadLetter(letter: DeadLetter): void;
    /**
     * Returns the unsent posts, the dead letters, the room's name and the last counter for a checkpoint, or undefined if the room has never posted. The result
     * stays the same object until the posts change.
     * @param {string} name the room's name, or "". The result has it only while `needsSender`
     */
    snapshot(name: string): StoredOutbox | undefined;
}
