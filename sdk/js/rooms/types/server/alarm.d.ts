/** @import { Host } from "./host.js" */
import type { Host } from "./host.js";
/**
 * Runs a typed room's `alarm`, and sets the alarm again with a growing pause after an exception, because the SDK's own retry would reload
 * the room. It also holds the alarm back briefly after a load, and removes a deleted room from the store.
 */
export declare class Alarm {
    #private;
    /** Until this time, the alarm waits for the users of the room's last backend, so that a call made before a deadline still beats it. */
    heldUntil: number;
    /** @param {Host} host */
    constructor(host: Host);
    /**
     * @param {number} retries how many runs of this alarm have crashed a backend. Such an alarm is not postponed, because the SDK would
     *   restart its count and never drop the alarm
     */
    fire(retries: number): Promise<void>;
}
