import { TickMeter } from "./activity.js";
import type { Room } from "../api.js";
import type { RoomState } from "./room.js";
/** The rooms whose ticks a test steps. Each has a function that takes over a new ticker. @type {WeakMap<Room, (ticker: Ticker) => void>} */
export declare const steppedRooms: WeakMap<Room, (ticker: Ticker) => void>;
/** One call of `room.every`. It has at most one tick in the room's inbox. */
export declare class Ticker {
    #private;
    meter: TickMeter;
    /** @param {RoomState} room @param {number} interval @param {(elapsed: number) => unknown} action */
    constructor(room: RoomState, interval: number, action: (elapsed: number) => unknown);
    get interval(): number;
    get isRunning(): boolean;
    /** Runs one tick of exactly the interval, for a test. @returns {Promise<void>} */
    step(): Promise<void>;
    stop(): void;
}
