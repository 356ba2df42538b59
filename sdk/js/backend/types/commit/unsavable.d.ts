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
    /** Whether the last result of `save` exceeded the size limit. */
    isTooLarge: boolean;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    /** Whether the search for the input that makes `save` fail is running, so that the room must pass its joins and requests to `watch`. */
    get on(): boolean;
    /** Whether the last call of `save` has thrown, or has returned something that no store takes. */
    get hasFailed(): boolean;
    /**
     * Whether a reliable message may be the one that makes `save` fail, so that the room must pass it to `watch`. That is so while the
     * search runs, for the client's messages up to the last one that the room had handled when `save` failed.
     * @param {string} client @param {number} seq
     */
    watches(client: string, seq: number): boolean;
    /**
     * Begins the search for the input that makes `save` fail, and logs a warning, if this backend has recently failed to save the room.
     * Another backend's failure starts no search, because a bad deploy may have caused it.
     */
    start(): void;
    /**
     * Runs an input's task between two calls of `save`, and keeps the input as the suspected cause if only the first call succeeds. Only a
     * task of the room may call it.
     * @param {Task} task @param {Input} input
     */
    watch(task: Task, input: Input): Promise<void>;
    /**
     * Throws if the result of `save` is too large for a store. Otherwise it clears the suspected input and the last failure, and returns that
     * result.
     * @template {{ length: number }} Content @param {Content} content
     */
    checkContent<Content extends {
        length: number;
    }>(content: Content): Content;
    /**
     * Marks `save` as failed, and returns the suspect messages, as a map from each client to the number of its last handled message. Further
     * failures in a row return the map of the first.
     */
    saveFailed(): Candidates;
    /**
     * Logs the input that has made `save` fail, if it is known, and marks it to be skipped. It keeps the candidates (the suspect messages)
     * for MEMORY_MS, for the room's next load on this backend. Call it after abandoning a room that cannot be saved.
     */
    gaveUp(): void;
}
