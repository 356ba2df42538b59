import type { Post } from "./posts.js";
import type { RoomState } from "../room/room.js";
import type { Router } from "../router.js";
import type { StoredRoom } from "../commit/stored.js";
export type PostFailure = {
    /**
     * as passed to `room.post`
     */
    target: string;
    data: Buffer;
    /**
     * "refused" if the target has thrown a CloseError or does not exist, and "failed" if its
     * handler has thrown or crashed. After "unreachable", the post may have been handled
     */
    reason: "refused" | "failed" | "unreachable";
    /**
     * explains the reason to a developer
     */
    detail: string;
};
export type FailedPost = {
    post: Post;
    reason: PostFailure["reason"];
    detail: string;
    /**
     * whether the target's handler has failed in a try that has not asked for retries
     */
    mayRetry?: boolean;
    targetID?: string;
    /**
     * whether an operator has given it up
     */
    isGivenUp?: boolean;
};
export type Done = (areRemoved: boolean) => void;
/** Tells a room of the posts that it has given up. The handler's changes and the post's removal are one checkpoint. */
export declare class PostFailures {
    #private;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    /** @param {string} [targetID] */
    retryKey(targetID?: string): string;
    /**
     * Removes posts from the outbox. It calls `done` once that is committed, and never if the room leaves first.
     * @param {FailedPost[]} failures @param {StoredRoom} stored @param {Done} done @returns {void}
     */
    report(failures: FailedPost[], stored: StoredRoom, done: Done): void;
    /**
     * Reports failures to a released room, before its last commit. The next backend rediscovers any failures that remain unreported.
     * @param {() => boolean} mayStay
     */
    reportLate(mayStay: () => boolean): Promise<void>;
}
