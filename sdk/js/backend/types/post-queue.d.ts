import type { Post } from "./posts.js";
/** The longest that a room rests while it has unsent posts. */
export declare const MAX_REST_MS = 30000;
/** A room's committed posts to one target, with the history of their tries. It has no timers and no I/O. sdk/post_queue.go is its twin. */
export declare class PostQueue {
    #private;
    id: string;
    /** In the order of their numbers. @type {Post[]} */
    posts: Post[];
    /** When the next try is due. It is undefined unless the last try has failed. @type {number | undefined} */
    retryAt: number | undefined;
    /** Whether the target has found a batch too large, so that each has one post. */
    singly: boolean;
    /** The milliseconds between the last try and the next. It is 0 unless the last has failed. */
    pause: number;
    /** @param {string} id the target's */
    constructor(id: string);
    /** Returns the posts of the next try. @param {string} name the sender's @param {number} maxMessage */
    nextBatch(name: string, maxMessage: number): Post[];
    /** @param {Post[]} batch */
    noteUnanswered(batch: Post[]): void;
    /** Reports whether an earlier try may have reached the target's handler. @param {Post} post @param {bigint} epoch the room's present one */
    mayBeHandled(post: Post, epoch: bigint): boolean;
    succeeded(): void;
    failed(): void;
    /** Whether the next try is far enough away for an idle room to rest. */
    get allowsRest(): boolean;
    /** When a resting room must be loaded for this target. A rest forgets the pause, so the age of the oldest post stands in for it. */
    get wakeTime(): number;
}
