/** @import { RoomState } from "./room.js" */
import type { RoomState } from "./room.js";
/**
 * Releases an empty room. A room that has only refused anonymous callers is released at once. Any other room is released only if the
 * backend has a store: after the option `releaseAfter`, or else after an idle minute if it is new or has had only requests and wakes.
 */
export declare class Expiry {
    #private;
    /** @param {RoomState} room @param {number} [releaseAfter] */
    constructor(room: RoomState, releaseAfter?: number);
    /** Whether the room is not in the store yet. Its first commit waits until it has accepted a caller. */
    get isNew(): boolean;
    /** Whether the room has accepted no one, and is new or has had only anonymous callers. */
    get unproven(): boolean;
    /** Whether the room is new and its name is unknown, so that a commit could lock it out of the kind that its name selects. */
    get mayBlockKind(): boolean;
    /** Records that a request with a token has come, so that the room is not released as soon as it is empty. */
    expectRequest(): void;
    /**
     * Records that a client with a token has come for a session. From then on, only the application or its option `releaseAfter` releases the
     * room.
     */
    expectSession(): void;
    acceptRequest(): void;
    acceptSession(): void;
    /** Keeps a new room if the handler that has just refused a caller has changed it, as a count of wrong passwords does. */
    acceptIfChanged(): Promise<void>;
    /** Starts the timer of `releaseAfter`. Call it when the room has loaded, because nobody may ever join. */
    start(): void;
    stop(): void;
    /** Restarts the room's idle minute. With the option `releaseAfter` it does nothing, because a game loop would keep the room forever. */
    postpone(): void;
    /** Schedules a check for idleness, after a request or a session has ended. For a wake, `used` is false, so the idle time goes on. */
    check(used?: boolean): void;
}
