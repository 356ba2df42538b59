import type { RoomState } from "../room/room.js";
import type { Stalls } from "../room/stalls.js";
export type Usage = {
    payer: string;
    costs: Map<string, number>;
};
/**
 * Limits each user to half of the thread while other rooms are active. Time that a user's handlers block the thread is a
 * debt, which is paid off in spare time, when no user's handler runs. Several greedy users thus cannot fill each other's pauses.
 */
export declare class FairShare {
    #private;
    /** @param {Stalls} stalls */
    constructor(stalls: Stalls);
    /** Notes that a room is active, unless a greedy user is what keeps it busy. @param {RoomState} room is about to run a task */
    noteTask(room: RoomState): void;
    /**
     * Charges a user from now until the next task, or until the thread returns to the event loop. That includes the microtasks of a handler,
     * in which an async schema does its work.
     * @param {string} user @param {RoomState} room
     */
    charge(user: string, room: RoomState): void;
    /** Returns the milliseconds for which a user's next handler must wait. @param {string} user */
    delayFor(user: string): number;
    /** Blocks a room until a user's next handler may run, and the backend has a lease. @param {string} user @param {RoomState} room */
    wait(user: string, room: RoomState): Promise<void>;
}
