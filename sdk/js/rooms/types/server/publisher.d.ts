import type { Room, Session } from "@trunkline/backend";
import type { Reply } from "../shared/protocol.js";
import type { Emitted, Moment } from "./run.js";
export type Change = {
    /**
     * the room after the step
     */
    moment: Moment;
    events?: Emitted[];
    /**
     * the receiver of `replies` and `sync`
     */
    session?: Session;
    replies?: Reply[];
    /**
     * the number of the session's sync, whose `replies` are all that the room has for the page
     */
    sync?: number;
};
export type Seat = {
    view?: unknown;
};
export type Source = {
    viewOf(moment: Moment, user: string, before: unknown): unknown;
    report(error: unknown): void;
};
/** Tells a room's pages of its changes, and only of committed ones. So a crash takes back nothing that a player has seen. */
export declare class Publisher {
    #private;
    /** @param {Room} room @param {number} version @param {Source} source */
    constructor(room: Room, version: number, source: Source);
    /** Call it in the handler that has made the change. @param {Change} change */
    add(change: Change): void;
    /** Sends each page one message for all committed changes. */
    flush(): void;
}
