import type { RoomState } from "./room.js";
import type { SlowCalls } from "./slow-calls.js";
import type { FailureStreaks } from "./streaks.js";
export type IsRefusal = (result: any) => boolean;
/** @typedef {(result: any) => boolean} IsRefusal */
/** Runs the functions passed to `room.track`, records their outcomes, and reports slow ones as stalls. */
export declare class TrackedFunctions {
    #private;
    /** How many of the functions are on the stack. */
    depth: number;
    /** @param {RoomState} room @param {SlowCalls} slowCalls @param {FailureStreaks} streaks */
    constructor(room: RoomState, slowCalls: SlowCalls, streaks: FailureStreaks);
    /** @template T @param {string} name @param {() => T} action @param {IsRefusal} [isRefusal] @returns {T} */
    track<T>(name: string, action: () => T, isRefusal?: IsRefusal): T;
    /** Returns the name of the tracked function that threw an error, if any. @param {unknown} error */
    sourceOf(error: unknown): string | undefined;
    /** The name of the newest asynchronous call, unless that has ended. */
    get unfinished(): string | undefined;
}
