import type { RoomState, Task } from "../room/room.js";
import type { Router } from "../router.js";
export type Input = {
    name: string;
    skip: () => void;
};
export type Candidates = Map<string, number>;
/**
 * Finds the message, join or request that makes `save` fail. A commit covers many of them, so a room that was reloaded for that failure
 * calls `save` before and after each. One is the cause if `save` has worked just before it, and never again until the room gives up.
 * sdk/unsavable.go is its twin.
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
    /** Runs a task between two checkpoints. Only a task of the room may call it. @param {Task} task @param {Input} input */
    watch(task: Task, input: Input): Promise<void>;
    /** Takes each result of `save`, and throws if no store would. @param {Buffer} content */
    checkContent(content: Buffer): Buffer;
    /** Notes the messages that precede the first failure in a row, and returns them. No later one can be its cause. */
    saveFailed(): Candidates;
    /** Call it when the room has been abandoned because it cannot be saved. */
    gaveUp(): void;
}
