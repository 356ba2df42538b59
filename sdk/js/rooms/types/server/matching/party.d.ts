/** @import { Offer, Progress } from "../../shared/matching.js" */
/** @import { Listing } from "./listing.js" */
import type { Offer, Progress } from "../../shared/matching.js";
import type { Listing } from "./listing.js";
export type Question = Progress & {
    skipped: unknown[];
    until: number;
};
/** A user's latest question, which counts until its time. @typedef {Progress & { skipped: unknown[], until: number }} Question */
/** The search of users who must land in one room. A user who searches alone is a party of one. */
export declare class Party {
    users: string[];
    region: string;
    since: number;
    /** The members who are searching. @type {Map<string, Question>} */
    questions: Map<string, Question>;
    /** The room to which the party has been sent. It stays set when that room's listing is dropped. @type {string | undefined} */
    room: string | undefined;
    /** @type {Listing | undefined} */
    listing: Listing | undefined;
    /** Whether the search ends in `room`. */
    isFinal: boolean;
    /** Whether the search began on another backend, and some members have yet to ask this one. They may have finished there. */
    isResumed: boolean;
    /** Whether the room has yet to learn of the party, whose members must wait for that. */
    isAnnouncing: boolean;
    /** Whether the room has been told of the party, or is being told. */
    isAnnounced: boolean;
    /** The rooms that could not be told of the party. @type {string[]} */
    unreachable: string[];
    /** @param {string[]} users sorted @param {string} region @param {number} since */
    constructor(users: string[], region: string, since: number);
    get size(): number;
    get isComplete(): boolean;
    get patience(): number;
    /** A room that has lost its listing may have closed on the party's arrival. @returns {Exclude<Offer, string>} */
    get offer(): Exclude<Offer, string>;
    /** @param {string} user */
    isSeated(user: string): boolean;
    /** Reports whether the party must not be sent to a room now. @param {string} id */
    skips(id: string): boolean;
    /** Reports whether it never will be. @param {string} id */
    rejects(id: string): boolean;
    /** Reserves seats in a room, and frees those in the previous one. @param {Listing | undefined} listing */
    sendTo(listing: Listing | undefined): void;
}
