/** @import { Party } from "./party.js" */
import type { Party } from "./party.js";
export type Report = {
    region: string;
    /**
     * the latest arrivals
     */
    users: readonly string[];
    /**
     * the number of users, if `users` may be incomplete
     */
    count?: number;
    /**
     * how many of them are disconnected
     */
    away?: number;
    /**
     * the latest members of the room's parties who are not in it
     */
    awaited?: readonly string[];
    /**
     * the user who asks to open the room, which does not exist yet
     */
    opener?: string;
};
/**
 * What a room tells its matchmaker. Its size does not depend on the room's.
 * @typedef {object} Report
 * @property {string} region
 * @property {readonly string[]} users the latest arrivals
 * @property {number} [count] the number of users, if `users` may be incomplete
 * @property {number} [away] how many of them are disconnected
 * @property {readonly string[]} [awaited] the latest members of the room's parties who are not in it
 * @property {string} [opener] the user who asks to open the room, which does not exist yet
 */
/** How often an open room repeats its report. That also keeps the matchmaker loaded, with the default `releaseAfter`. */
export declare const REPORT_EVERY_MS = 20000;
export declare const LISTING_MS: number;
/**
 * Returns how many strangers a matched room admits now. Its last seat usually starts the game, so that seat waits for the disconnected
 * users to return or leave. If all users are disconnected, every seat does.
 * @param {number} seats @param {number} count its users @param {number} away the disconnected ones
 */
export declare function freeSeats(seats: number, count: number, away: number): number;
/** What a matchmaker knows of one room. */
export declare class Listing {
    #private;
    id: string;
    region: string;
    until: number;
    /** @type {readonly string[]} */
    users: readonly string[];
    count: number;
    away: number;
    /** @type {readonly string[]} */
    awaited: readonly string[];
    /** Whether the ID may still open a room, because none has reported under it. */
    isNew: boolean;
    /** Whether a backend has had the room. A request to any other room would place it in the matchmaker's region. */
    isPlaced: boolean;
    /** The room is not offered before this time, because its players are moving out. */
    heldUntil: number;
    /** The searches that have been sent to the room. @type {Set<Party>} */
    parties: Set<Party>;
    /** @param {string} id @param {string} region @param {number} seats @param {number} until */
    constructor(id: string, region: string, seats: number, until: number);
    /** @param {Report} report @param {number} until */
    update({ region, users, count, away, awaited }: Report, until: number): void;
    /** The number of users who have a reservation, and are neither in the room nor overdue. */
    get expected(): number;
    /** Charges the searches that hold seats for the time that has passed. @param {number} ms */
    chargeHolders(ms: number): void;
    /** Reports whether a party would be alone in the room. @param {Party} party */
    hasOnly(party: Party): boolean;
    /** The number of users, except those who have not confirmed their arrival, and so may have cancelled on their way in. */
    get settled(): number;
    /** Whether every seat is taken or reserved. Overdue users count, because their joins may be waiting in the room. */
    get isBooked(): boolean;
    get isWaitingForAbsent(): boolean;
    /** Reports whether the room can be offered to this many users. @param {number} size @param {number} now */
    fits(size: number, now: number): boolean;
    /** Reports whether this many users could have company here, once the reservations and disconnections are resolved. @param {number} size */
    mayFit(size: number): boolean;
    /** Whether the room is, or may soon be, of use to a search. @param {number} now */
    isAlive(now: number): boolean;
}
