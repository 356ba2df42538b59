import { PostQueue } from "./queue.js";
import type { Room } from "../api.js";
import type { Data } from "../checks.js";
import type { Frame } from "../codec.js";
import type { Post } from "./posts.js";
import type { RoomState } from "../room/room.js";
import type { Router } from "../router.js";
export type Try = {
    queue: PostQueue;
    batch: Post[];
    retries: boolean;
    began: number;
    timeout: NodeJS.Timeout;
};
/** Each room's sender, for the test kit. @type {WeakMap<Room, PostSender>} */
export declare const postSenders: WeakMap<Room, PostSender>;
/**
 * Sends a room's committed posts until their targets have answered. Each queue is ready, or else it waits for exactly one thing: a try,
 * a pause, or the commit of a failure. sdk/post_sender.go is its twin.
 */
export declare class PostSender {
    #private;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    /** Whether the store has unsent posts. */
    get hasCommitted(): boolean;
    /** Whether the room has been deleted, so that only its posts remain. */
    get outlivesRoom(): boolean;
    get draining(): boolean;
    /** Whether the room is leaving, but still waits for its targets to answer its posts. */
    get lingers(): boolean;
    /** Whether posts keep an idle room loaded, because they await their commit, are being sent, or are retried soon. */
    get keepsRoom(): boolean;
    /** The room's kind, as reported to the targets. For a deleted room, only the stored kind is known. */
    get senderKind(): string;
    /** When a room that rests now must be loaded again, for posts that have not failed and for those that have. Infinity stands for never. */
    get rest(): {
        due: number;
        retry: number;
    };
    /** Whether a batch was sent less than SLOW_TRY_MS ago to a target whose last try has not failed, so its result may be about to arrive. */
    get hasYoungTry(): boolean;
    /** Returns what an operator learns of each target whose posts are stuck. */
    describeStuck(): {
        target: string;
        count: number;
        first: number;
        last: number;
        since: number;
        cause: string;
    }[];
    /** Ends a target's pause, and makes its next failed try give up the posts up to a counter. @param {string} target @param {number} upTo */
    giveUp(target: string, upTo: number): void;
    /** Reports whether the committed outbox still has a post to the target with a counter of at most `upTo`. @param {string} target @param {number} upTo */
    stillHas(target: string, upTo: number): boolean;
    /** Throws unless the room can make all of these posts. @param {{ target: string, data: Data }[]} posts */
    check(posts: {
        target: string;
        data: Data;
    }[]): void;
    /** Adds a post to the room's next checkpoint. @param {string} target @param {Data} data */
    post(target: string, data: Data): void;
    /** Commits the room at once if it has unsent posts, and reports whether it has any. */
    hurry(): boolean;
    /** Sends what has been committed since the last call. Call it when the room is accepted, and after each commit. */
    advance(): void;
    /** Counts the open tries as failed, and resumes sending. Call it when the room has a new tunnel, on which they would get no result. */
    resume(): void;
    /** Handles the node's report of a try. @param {Required<Frame>} frame */
    receive({ seq, payload }: Required<Frame>): void;
    /**
     * Lets a released room try its posts and learn the results before its last commit, unless anybody waits for it. Otherwise a room that
     * releases itself soon after each load would be woken for the same posts forever. Only a task of the room may call it.
     */
    finishTries(): Promise<void>;
    /**
     * Lets a deleted room finish the tries that are under way or ready, unless anybody waits for the room's successor. The reminder
     * covers the rest. Only a task of the room may call it.
     */
    drain(): Promise<void>;
    stop(): void;
}
