export type Progress = {
    /**
     * the users who search together
     */
    party: string[];
    /**
     * for how many milliseconds in all the search may wait for a better room
     */
    patience: number;
    /**
     * the milliseconds since its previous question, or since the search began
     */
    interval: number;
    /**
     * the room that the client is joining or has joined
     */
    room?: string;
    /**
     * whether it has joined
     */
    isSeated?: boolean;
    /**
     * a skipped room that was only full or closed, and may be offered again later
     */
    retry?: string;
};
export type Offer = string | {
    room?: string;
    isFinal?: boolean;
    fillsRoom?: boolean;
};
/**
 * What a client tells the matchmaker in each `find`, after the IDs of the rooms to skip.
 * @typedef {object} Progress
 * @property {string[]} party the users who search together
 * @property {number} patience for how many milliseconds in all the search may wait for a better room
 * @property {number} interval the milliseconds since its previous question, or since the search began
 * @property {string} [room] the room that the client is joining or has joined
 * @property {boolean} [isSeated] whether it has joined
 * @property {string} [retry] a skipped room that was only full or closed, and may be offered again later
 */
/**
 * The room to join, if any, whether the search ends there, and whether the room is full once all who were sent there have arrived. A bare
 * ID is final and may fill its room, and the client need not ask again.
 * @typedef {string | { room?: string, isFinal?: boolean, fillsRoom?: boolean }} Offer
 */
/** The limit keeps a room's name within 64 bytes. */
export declare const KEY: RegExp;
/** The length limit of a kind, less the suffix of its matchmaker. */
export declare const MAX_SEATED_KIND = 26;
/** Returns the kind whose rooms hand out the seats of another kind, one room for each key. @param {string} kind */
export declare const matchmakerOf: (kind: string) => string;
/** @param {"m" | "i"} prefix for a match or an invite @param {string} random 12 hex digits @param {string} key */
export declare const issuedID: (prefix: "m" | "i", random: string, key: string) => string;
/** Reports whether an ID is from `match` or `invite`, or looks like a mistyped one. @param {string} id */
export declare const isReservedID: (id: string) => boolean;
/** Parses an ID from `match` or `invite`, and returns undefined for one that a game has chosen. @param {string} id */
export declare function parseIssuedID(id: string): {
    isPublic: boolean;
    key: string;
} | undefined;
