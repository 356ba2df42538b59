import type { RoomState } from "./room.js";
/** The pending promises of `room.keepLoadedUntil`. The node learns the age of the oldest, so that a move waits only for work that preceded it. */
export declare class BackgroundWork {
    #private;
    /** @param {RoomState} room */
    constructor(room: RoomState);
    get isPending(): boolean;
    /** The age of the oldest work in milliseconds, at least 1, or 0 if there is none. */
    get age(): number;
    /** @param {number} number */
    skip(number: number): void;
    /** @template T @param {string} name @param {string} id @param {() => T} work @returns {T} */
    run<T>(name: string, id: string, work: () => T): T;
    /** @param {PromiseLike<unknown>} promise */
    add(promise: PromiseLike<unknown>): void;
}
