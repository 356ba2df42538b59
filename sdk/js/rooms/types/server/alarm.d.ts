/** @import { Host } from "./host.js" */
import type { Host } from "./host.js";
/**
 * Runs a typed room's `alarm`, and sets the alarm again with a growing pause after an exception, because the SDK's own retry would reload
 * the room. It also holds the alarm back briefly after a load, and removes a deleted room from the store.
 */
export declare class Alarm {
    #private;
    /** The alarm waits until this Unix time in ms, so that returning users' calls run first. It is 0 if nobody was online at the load. */
    heldUntil: number;
    /** @param {Host} host */
    constructor(host: Host);
    /**
     * Runs the class's `alarm` and publishes the result. After an exception, it sets the alarm for a retry and throws. Before `heldUntil` it
     * only postpones the alarm, and in a deleted room it removes the room from the store.
     * @param {number} retries how many runs of this alarm have crashed a backend. Such an alarm is not postponed, because the SDK would
     *   restart its count and never drop the alarm
     */
    fire(retries: number): Promise<void>;
}
