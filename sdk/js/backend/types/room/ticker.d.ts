import { TickMeter } from "./activity.js";
import type { Room } from "../api.js";
import type { RoomState } from "./room.js";
/**
 * The rooms whose ticks a test or a rehearsal steps, instead of a timer. Each has a function that takes over a new ticker.
 * @type {WeakMap<Room, (ticker: Ticker) => void>}
 */
export declare const steppedRooms: WeakMap<Room, (ticker: Ticker) => void>;
/** Runs the function of one `room.every` call at a fixed rate, as room tasks. It queues one tick at a time, and skips missed ones. */
export declare class Ticker {
    #private;
    isBatched: boolean;
    meter: TickMeter;
    /** Whether the option `when` has skipped the last tick. */
    isIdle: boolean;
    /**
     * @param {RoomState} room @param {number} interval @param {(elapsed: number) => unknown} action
     * @param {{ batch?: boolean, when?: () => boolean, needsCommits?: () => boolean }} [options]
     */
    constructor(room: RoomState, interval: number, action: (elapsed: number) => unknown, options?: {
        batch?: boolean;
        when?: () => boolean;
        needsCommits?: () => boolean;
    });
    get interval(): number;
    /** Whether clients see the ticks ahead of their commits. An exception of `needsCommits` counts as true. */
    get runsAhead(): boolean;
    get isRunning(): boolean;
    /**
     * Queues one tick that gets exactly the interval as its elapsed time, and resolves when it has run, or was skipped because the ticker or
     * the room has stopped. Tests and rehearsals use it.
     * @returns {Promise<void>}
     */
    step(): Promise<void>;
    stop(): void;
}
