import type { Room } from "../api.js";
/** @import { Room } from "../api.js" */
/** @import { Ticker } from "../room/ticker.js" */
/** The game loops of one room, under the option `manualTicks`. sdk/sdktest/ticks.go is its twin. */
export declare class GameLoops {
    #private;
    /** Takes over the room's later calls of `room.every`, so that their ticks run only in `tick`. @param {Room} room */
    constructor(room: Room);
    get isRunning(): boolean;
    /**
     * Advances the room's simulated time by its shortest interval, and runs one tick of each loop that is due. A slower loop runs in the
     * step that is nearest to its due time.
     */
    tick(): Promise<void>;
}
