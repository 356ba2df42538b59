/** @import { Host } from "./host.js" */
import type { Host } from "./host.js";
/** Runs a typed room's `alarm`, and tries it again after an exception. The SDK's own retry would reload the room. */
export declare class Alarm {
    #private;
    /** Until then, the alarm waits for the users of the room's last backend. A move that was made in time thus beats its deadline. */
    heldUntil: number;
    /** @param {Host} host */
    constructor(host: Host);
    /** @param {number} retries the runs that have crashed a backend. Such an alarm is not held, because the SDK would count anew and never drop it */
    fire(retries: number): Promise<void>;
}
