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
    targetID?: string;
    /**
     * whether an operator has given it up
     */
    isGivenUp?: boolean;
};
export type Done = () => void;
/**
 * Calls a room's handler `postFailed` for each post that the room has given up, or keeps it as a dead letter, and removes the
 * post from the outbox. The handler's changes and the post's removal are one checkpoint.
 */
export declare class PostFailures {
    #private;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    /** @param {string} [targetID] */
    retryKey(targetID?: string): string;
    /**
     * Passes failed posts to the handler `postFailed` or the dead letters, and removes them from the outbox. It calls `done` once that is
     * committed, and never if the room leaves first. A releasing room keeps them for `reportLate`. A deleted room runs no handler, and calls
     * `done` at once.
     * @param {FailedPost[]} failures @param {StoredRoom} stored @param {Done} done @returns {void}
     */
    report(failures: FailedPost[], stored: StoredRoom, done: Done): void;
    /**
     * Passes the posts that failed during the room's release to `postFailed` or the dead letters, before the last commit and as long as `mayStay`
     * allows. The next backend rediscovers any failures that remain unreported.
     * @param {() => boolean} mayStay
     */
    reportLate(mayStay: () => boolean): Promise<void>;
}
