import type { Room, Session } from "@trunkline/backend";
import type { Reply } from "../shared/protocol.js";
import type { Emitted, Moment } from "./run.js";
import type { Viewer } from "./views.js";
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
    viewerOf(moment: Moment): Viewer;
    report(error: unknown): void;
};
/** @import { Room, Session } from "@trunkline/backend" */
/** @import { Down, Reply } from "../shared/protocol.js" */
/** @import { Emitted, Moment } from "./run.js" */
/** @import { Viewer } from "./views.js" */
/**
 * What one step of the room owes its pages.
 * @typedef {object} Change
 * @property {Moment} moment the room after the step
 * @property {Emitted[]} [events]
 * @property {Session} [session] the receiver of `replies` and `sync`
 * @property {Reply[]} [replies]
 * @property {number} [sync] the number of the session's sync, whose `replies` are all that the room has for the page
 */
/** What a page has. Its view is undefined until it has got one. @typedef {{ view?: unknown }} Seat */
/** @typedef {{ viewerOf(moment: Moment): Viewer, report(error: unknown): void }} Source */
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
