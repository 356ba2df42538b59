import type { RoomState } from "./room.js";
/** A function is failing once it has thrown this many times in a row. */
export declare const MIN_FAILURES = 3;
export type Streak = {
    count: number;
    at: number;
    isUnawaited: boolean;
};
export type UnloadedStreaks = Map<bigint, {
    streaks: Map<string, Streak>;
    reported: {
        name: string;
        at: number;
    };
}>;
export type Failed = {
    earlier?: number;
    isUnawaited?: boolean;
};
/**
 * `isUnawaited` means that the function itself has returned each time, and only promises that it has not awaited were rejected.
 * @typedef {{ count: number, at: number, isUnawaited: boolean }} Streak
 */
/**
 * The streaks of a backend's unloaded rooms, by room ID.
 * @typedef {Map<bigint, { streaks: Map<string, Streak>, reported: { name: string, at: number } }>} UnloadedStreaks
 */
/** `earlier` is the number of failures known to precede this one. @typedef {{ earlier?: number, isUnawaited?: boolean }} Failed */
/** Counts the consecutive failures of each function of a room, and tells the node which one keeps failing. */
export declare class FailureStreaks {
    #private;
    /** @param {RoomState} room */
    constructor(room: RoomState);
    get isEmpty(): boolean;
    /** @param {string} name */
    countOf(name: string): number;
    /** @param {string} name @param {Failed} [details] */
    failed(name: string, { earlier, isUnawaited }?: Failed): void;
    /** @param {string} name */
    succeeded(name: string): void;
    /** Keeps the streaks until they expire, so that the room's next load extends or clears the report. @param {UnloadedStreaks} unloaded */
    keepIn(unloaded: UnloadedStreaks): void;
    /** @param {UnloadedStreaks} unloaded */
    takeFrom(unloaded: UnloadedStreaks): void;
    /** Repeats the report on a new tunnel. */
    resume(): void;
}
