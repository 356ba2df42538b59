/** @import { RoomState } from "./room.js" */
import type { RoomState } from "./room.js";
/**
 * Releases an empty room: at once if it has only rejected anonymous callers, and otherwise only if it is stored. That happens after the
 * option `releaseAfter`, or else after an idle minute if the room has had only requests and wakes.
 */
export declare class Expiry {
    #private;
    /** @param {RoomState} room @param {number} [releaseAfter] */
    constructor(room: RoomState, releaseAfter?: number);
    /** Whether only anonymous callers have come, and the room has accepted none of them. */
    get unproven(): boolean;
    acceptRequest(): void;
    /** Leaves the room's release to the application and to its option `releaseAfter`. */
    cancel(): void;
    /** Call it when the room has loaded, because nobody may ever join. */
    start(): void;
    stop(): void;
    /** Restarts the idle minute, but not `releaseAfter`, which a game loop would otherwise defeat. */
    postpone(): void;
    /** Call it when a request or a session has ended. A wake is no use of the room. */
    check(used?: boolean): void;
}
