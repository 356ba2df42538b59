// The names and messages of quick match. A room's ID has its key, so that a link carries the key too.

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
export const KEY = /^[\w-]{0,20}$/;
/** The length limit of a kind, less the suffix of its matchmaker. */
export const MAX_SEATED_KIND = 26;
const ISSUED_ID = /^([mi])-[0-9a-f]{12}(?:-([\w-]{1,20}))?$/;
/** An issued ID with a few wrong, missing or extra characters. A UUID has only eight digits before its first hyphen. */
const RESERVED_ID = /^[mi]-(?:[^-0-9a-f]*[0-9a-f]){9}/i;

/** Returns the kind whose rooms hand out the seats of another kind, one room for each key. @param {string} kind */
export const matchmakerOf = (kind) => `${kind}-match`;

/** @param {"m" | "i"} prefix for a match or an invite @param {string} random 12 hex digits @param {string} key */
export const issuedID = (prefix, random, key) => key ? `${prefix}-${random}-${key}` : `${prefix}-${random}`;

/** Reports whether an ID is from `match` or `invite`, or looks like a mistyped one. @param {string} id */
export const isReservedID = (id) => RESERVED_ID.test(id);

/** Parses an ID from `match` or `invite`, and returns undefined for one that a game has chosen. @param {string} id */
export function parseIssuedID(id) {
  const parts = ISSUED_ID.exec(id);
  return parts ? { isPublic: parts[1] === "m", key: parts[2] ?? "" } : undefined;
}
