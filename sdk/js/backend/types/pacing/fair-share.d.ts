import type { RoomState } from "../room/room.js";
import type { Stalls } from "../room/stalls.js";
/**
 * Limits each user, across all rooms, to half of the thread while other rooms are active. Time that a user's handlers block the thread is a
 * debt, which is paid off in spare time, when no user's handler runs. Several greedy users thus cannot fill each other's pauses.
 */
export declare class FairShare {
    #private;
    /** @param {Stalls} stalls */
    constructor(stalls: Stalls);
    /** @param {RoomState} room is about to run a task */
    noteTask({ id }: RoomState): void;
    /** Calls a handler, and charges a user for its synchronous part. @template T @param {string} user "" for nobody @param {() => T} call */
    run<T>(user: string, call: () => T): T;
    /** Returns the milliseconds for which a user's next handler must wait. @param {string} user */
    delayFor(user: string): number;
    /** Blocks a room until a user's next handler may run, and the backend has a lease. @param {string} user @param {RoomState} room */
    wait(user: string, room: RoomState): Promise<void>;
}
