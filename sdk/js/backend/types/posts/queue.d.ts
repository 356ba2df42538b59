import type { Post } from "./posts.js";
export declare const MAX_PAUSE_MS = 30000;
/** How long a try may be unanswered before it counts as stuck. An operator's inquiry waits for the results of younger tries. */
export declare const SLOW_TRY_MS = 1000;
/** A room's committed posts to one target, with the history of their tries. It has no timers and no I/O. sdk/post_queue.go is its twin. */
export declare class PostQueue {
    #private;
    id: string;
    /** The posts, in the order of their numbers. @type {Post[]} */
    posts: Post[];
    /** When the next try is due. It is undefined unless the last try has failed. @type {number | undefined} */
    retryAt: number | undefined;
    /** Why the last try has failed, or "" if it has not failed. */
    problem: string;
    /** The milliseconds between the last try and the next. It is 0 unless the last has failed. */
    pause: number;
    /** @param {string} id the ID of the target room @param {number} startedAt when the backend started */
    constructor(id: string, startedAt: number);
    /** Returns the oldest posts that fit into one batch, and at least one, for the next try. @param {string} name the sender's */
    nextBatch(name: string): Post[];
    /**
     * The region in which the next try opens the target: the first that one of the posts names. There is none after a backend did not know
     * the target's kind, because a rollout may not have reached that region.
     */
    get region(): string | undefined;
    /** @param {Post[]} batch */
    noteUnanswered(batch: Post[]): void;
    /**
     * Reports whether an earlier try may have reached the target's handler: the post is from another epoch, or a try of it got no response.
     * @param {Post} post @param {bigint} epoch the room's present one
     */
    mayBeHandled(post: Post, epoch: bigint): boolean;
    succeeded(): void;
    /** Marks this new queue as if a try had failed, with the next try due at `until`. @param {number} until @param {string} problem */
    wait(until: number, problem: string): void;
    /** @param {string} problem */
    failed(problem: string): void;
    /**
     * Returns the posts at the front of the queue that are given up after a failed try: the tried ones that are too old, and those that an
     * operator has given up. They stay in the queue until the room has been told. If there are any, no further post is given up for its age
     * during TURN_MS.
     * @param {number} tried the number of posts in that try @param {number} givenUpTo the counter up to which an operator has given them up
     */
    giveUp(tried: number, givenUpTo: number): Post[];
    /** Whether the next try is far enough away for an idle room to rest, which means to be released until its reminder loads it again. */
    get allowsRest(): boolean;
    /**
     * When a resting room must be loaded to retry this target: now if no try has failed, and otherwise after half the age of the oldest
     * post, at most MAX_RETRY_MS, but not before `retryAt`. The age stands in for the backoff's pause, which is lost while the room rests.
     */
    get wakeTime(): number;
}
