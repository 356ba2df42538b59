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
    /** Whether the room must pass its joins and requests to `watch`. */
    get on(): boolean;
    /** Whether the last call of `save` has thrown, or has returned something that no store takes. */
    get hasFailed(): boolean;
    /** Whether the room must pass a reliable message to `watch`. @param {string} client @param {number} seq */
    watches(client: string, seq: number): boolean;
    /** Begins the search if this backend has failed to save the room. Another backend's failure may be that of a bad deploy. */
    start(): void;
    /** Runs an input's task between two calls of `save`, to see whether it breaks `save`. Only a task of the room may call it. @param {Task} task @param {Input} input */
    watch(task: Task, input: Input): Promise<void>;
    /** Records that `save` has succeeded and returns its result, or throws if the result is too large for a store. @param {Buffer} content */
    checkContent(content: Buffer): Buffer;
    /** Records that `save` has failed, and returns the messages that may be the cause: those before the first failure in a row. */
    saveFailed(): Candidates;
    /** Skips the cause, if known, and keeps the candidates for the next load. Call it after abandoning a room that cannot be saved. */
    gaveUp(): void;
}
