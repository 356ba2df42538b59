import type { RoomState } from "./room.js";
import type { Stalls } from "./stalls.js";
import type { FailureStreaks } from "./streaks.js";
export type PendingCall = {
    name: string;
    since: number;
    endStall?: () => void;
};
export type IsRefusal = (result: any) => boolean;
/** @typedef {{ name: string, since: number, endStall?: () => void }} PendingCall */
/** @typedef {(result: any) => boolean} IsRefusal */
/** Runs the functions passed to `room.track`, records their outcomes, and reports slow ones as stalls. */
export declare class TrackedFunctions {
    #private;
    /** How many of the functions are on the stack. */
    depth: number;
    /** @param {RoomState} room @param {Stalls} stalls @param {FailureStreaks} streaks */
    constructor(room: RoomState, stalls: Stalls, streaks: FailureStreaks);
    /** @template T @param {string} name @param {() => T} action @param {IsRefusal} [isRefusal] @returns {T} */
    track<T>(name: string, action: () => T, isRefusal?: IsRefusal): T;
    /** Returns the name of the tracked function that threw an error, if any. @param {unknown} error */
    sourceOf(error: unknown): string | undefined;
    /** The name of the newest asynchronous call, unless that has ended. */
    get unfinished(): string | undefined;
}
/** Truncates a name, and replaces the characters that could break a log line or a format string. @param {string} name */
export declare function cleanName(name: string): string;
