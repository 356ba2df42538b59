import { TickMeter } from "./activity.js";
import type { RoomState } from "./room.js";
/** One call of `room.every`. It has at most one tick in the room's inbox. */
export declare class Ticker {
    #private;
    meter: TickMeter;
    /** @param {RoomState} room @param {number} interval @param {(elapsed: number) => unknown} action */
    constructor(room: RoomState, interval: number, action: (elapsed: number) => unknown);
    stop(): void;
}
