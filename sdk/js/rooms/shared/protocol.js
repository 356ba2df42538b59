// The messages between a page and a typed room. docs/reference/typed-rooms.md describes them for the authors of other clients.

/** @import { Patch } from "./patch.js" */

/**
 * A page's message. With `call` it is a call, and without it a sync, which asks for the whole view and the stored replies.
 * @typedef {object} Up
 * @property {string} page tells this connection's calls from the user's others
 * @property {number} n counts the page's messages
 * @property {number} settled the page needs no reply up to this number any more
 * @property {string} [call]
 * @property {unknown} [input]
 */

/** How a function has ended. A result of undefined leaves it empty. @typedef {{ value?: unknown, refused?: string, detail?: string, failed?: true }} Outcome */
/** @typedef {Outcome & { n: number }} Reply */
/** @typedef {[name: string, data?: unknown]} EventMessage */

/**
 * A room's message. All that it says is committed.
 * @typedef {object} Down
 * @property {number} [sync] the number of the sync that it answers
 * @property {number} [version] of the room's kind, in the answer to a sync
 * @property {unknown} [view] replaces the page's view
 * @property {Patch[]} [patches] change the page's view
 * @property {EventMessage[]} [events]
 * @property {Reply[]} [replies]
 */

/** The size limit of a page's message, in bytes. */
export const MAX_CALL = 256 << 10;
/** The close code whose reason is the code of a refusal. */
export const REFUSED = 4600;
/** The close code after which a page or a post comes again. */
export const TRY_LATER = 4100;

/** Returns a room's name. @param {string} kind @param {string} id */
export function nameOf(kind, id) {
  if (typeof id !== "string") throw new TypeError(`the ID of a ${kind} must be a string, got ${typeof id}`);
  return id ? `${kind}:${id}` : kind;
}
