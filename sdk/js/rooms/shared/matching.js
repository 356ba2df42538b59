// The names that quick match uses. A room's ID has its key, so that the room needs no `create`, and a link carries the key too.

/** The limit keeps a room's name within 64 bytes. */
export const KEY = /^[\w-]{0,20}$/;
/** The length limit of a kind, less the suffix of its matchmaker. */
export const MAX_SEATED_KIND = 26;
const MATCH_ID = /^m-[0-9a-f]{12}(?:-([\w-]{1,20}))?$/;

/** Returns the kind whose rooms hand out the seats of another kind, one room for each key. @param {string} kind */
export const matchmakerOf = (kind) => `${kind}-match`;

/** @param {string} random 12 hex digits @param {string} key */
export const matchID = (random, key) => key ? `m-${random}-${key}` : `m-${random}`;

/** Returns undefined for the ID of a private room, which quick match never offers. @param {string} id */
export function parseMatchID(id) {
  const parts = MATCH_ID.exec(id);
  return parts ? { key: parts[1] ?? "" } : undefined;
}
