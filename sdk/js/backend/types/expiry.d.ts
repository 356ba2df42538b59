/** @import { RoomState } from "./room.js" */
import type { RoomState } from "./room.js";
/**
 * Releases a room that the application has had no reason to keep: at once if it has only rejected anonymous callers, and after an idle
 * minute if it is stored and has had only requests.
 */
export declare class Expiry {
    #private;
    /** @param {RoomState} room */
    constructor(room: RoomState);
    /** Whether only anonymous callers have come, and the room has admitted none of them. */
    get unproven(): boolean;
    admitRequest(): void;
    /** Leaves the room's release to the application. */
    cancel(): void;
    stop(): void;
    /** Restarts the idle minute. */
    touch(): void;
    /** Call it when a request or a session has ended. */
    check(): void;
}
