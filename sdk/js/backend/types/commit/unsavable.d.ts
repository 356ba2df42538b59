import type { RoomState, Task } from "../room/room.js";
import type { Router } from "../router.js";
export type Input = {
    name: string;
    skip: () => void;
};
export type Candidates = Map<string, number>;
/**
 * Finds the input (a message, join or request) that makes `save` fail. A commit covers many inputs, so a room that was reloaded after
 * such a failure calls `save` before and after each one. An input is the cause if `save` succeeded just before it, and never again until
 * the room is abandoned. sdk/unsavable.go is the Go counterpart.
 */
export declare class UnsavableSearch {
    #private;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    /** Whether the search for the input that makes `save` fail is running, so that the room must pass its joins and requests to `watch`. */
    get on(): boolean;
    /** Whether the last call of `save` has thrown, or has returned something that no store takes. */
    get hasFailed(): boolean;
    /**
     * Whether a reliable message may be the one that makes `save` fail, so that the room must pass it to `watch`.
     * @param {string} client @param {number} seq
     */
    watches(client: string, seq: number): boolean;
    /**
     * Begins the search for the input that makes `save` fail, if this backend has failed to save the room before. Another backend's failure
     * starts no search, because a bad deploy may have caused it.
     */
    start(): void;
    /** Runs an input's task between two calls of `save`, to see whether it breaks `save`. Only a task of the room may call it. @param {Task} task @param {Input} input */
    watch(task: Task, input: Input): Promise<void>;
    /** Records that `save` has succeeded and returns its result, or throws if the result is too large for a store. @param {Buffer} content */
    checkContent(content: Buffer): Buffer;
    /** Records that `save` has failed, and returns the messages that may be the cause: those before the first failure in a row. */
    saveFailed(): Candidates;
    /**
     * Marks the input that has made `save` fail, if it is known, to be skipped, and keeps the candidates (the suspect messages) for the
     * room's next load. Call it after abandoning a room that cannot be saved.
     */
    gaveUp(): void;
}
