import type { RoomState } from "./room.js";
/** Counts the consecutive failures of each function of a room, and tells the node which one keeps failing. */
export declare class FailureStreaks {
    #private;
    /** @param {RoomState} room */
    constructor(room: RoomState);
    get isEmpty(): boolean;
    /** @param {string} name */
    has(name: string): boolean;
    /** @param {string} name */
    failed(name: string): void;
    /** @param {string} name */
    succeeded(name: string): void;
    /** Repeats the report on a new tunnel. */
    resume(): void;
}
