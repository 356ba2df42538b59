/** @import { RoomState } from "./room.js" */
import type { RoomState } from "./room.js";
/**
 * Releases an empty room. If all its callers were anonymous and were refused, that happens at once. Any other room is released only if the
 * backend has a store: after the option `releaseAfter`, or else after an idle minute if it is new or has had only requests and wakes.
 */
export declare class Expiry {
    #private;
    /** @param {RoomState} room @param {number} [releaseAfter] */
    constructor(room: RoomState, releaseAfter?: number);
    /** Whether the backend has a store, but the room is not in it and has accepted no caller yet. Its first commit waits until it has. */
    get isNew(): boolean;
    /** Whether the room has accepted no one, and is new or has had only anonymous callers. */
    get unproven(): boolean;
    /** Raises `#use` from "nobody" to "requests" when a request with a token comes, so that the empty room is not released at once. */
    expectRequest(): void;
    /**
     * Sets `#use` to "sessions" when a client with a token comes for a session. Unless the room is still new, only the application or its
     * option `releaseAfter` releases it from then on.
     */
    expectSession(): void;
    acceptRequest(): void;
    acceptSession(): void;
    /**
     * Counts a new room as having accepted a caller, so that it gets stored, if the handler that has just refused one has changed the room,
     * as a count of wrong passwords does.
     */
    acceptIfChanged(): Promise<void>;
    /** Stores a new room that posts after a caller with a token has come. The post may be from a timer, which `acceptIfChanged` misses. */
    posted(): void;
    /** Starts the room's idle time, and with a store the timer of `releaseAfter`, if set. Call it after the load, as nobody may ever join. */
    start(): void;
    stop(): void;
    /** Restarts the room's idle minute. With the option `releaseAfter` it does nothing, because a game loop would keep the room forever. */
    postpone(): void;
    /**
     * Restarts the idle time after a request or a session has ended, and schedules a check for idleness. The check is queued at once if all
     * callers so far were anonymous and were refused. For a wake, `used` is false, so the idle time goes on.
     */
    check(used?: boolean): void;
}
