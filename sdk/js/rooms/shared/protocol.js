// The messages between a page and a typed room. docs/reference/protocols.md describes them for the authors of other clients.

import { checkJSON } from "./json.js";
/** @import { Patch } from "./patch.js" */

/**
 * A page's message. With `call` it is a call. With only `n` it is a sync, which asks for the whole view and the stored replies. With
 * neither, it only confirms replies.
 * @typedef {object} Up
 * @property {string} page distinguishes this connection's calls from those of the user's other connections
 * @property {number} [n] counts the page's messages
 * @property {number} settled the page needs no reply up to this number any more
 * @property {true} [acked] in a confirmation: the backend has acknowledged all earlier messages, so the page will resend none
 * @property {string} [life] the value that the room has sent. It keeps a later room of the same name from running the page's calls again
 * @property {number} [version] the one that the client expects, once it has one
 * @property {string} [call]
 * @property {unknown} [input]
 * @property {1} [frames] in a sync: a real-time room may send binary frames instead of patches
 */

/**
 * How a room's function has ended: with a value, with a refusal's code and detail, or as failed. A result of undefined leaves it empty.
 * @typedef {{ value?: unknown, refused?: string, detail?: string, failed?: true, timedOut?: true }} Outcome
 */
/** @typedef {Outcome & { n: number }} Reply */
/** @typedef {[name: string, data?: unknown]} EventMessage */

/**
 * A room's message to a page, with any of a view or its patches, events, replies and the answer to a sync. All of it has been committed,
 * except for an optimistic room's view and events.
 * @typedef {object} Down
 * @property {number} [sync] the number of the sync that it answers
 * @property {number} [version] in the answer to a sync: the client's version if the room serves it, and otherwise the room's
 * @property {number} [latest] in the answer to a sync: the room's version, if it serves the client an earlier one
 * @property {string} [life] distinguishes the room from others that have had its name, in the answer to a sync
 * @property {true} [deleted] the room has deleted itself, and runs no further call. The page should leave
 * @property {boolean} [viewFailed] whether the user's view throws. It holds until the next such field or the answer to a sync
 * @property {unknown} [view] replaces the page's view
 * @property {Patch[]} [patches] change the page's view
 * @property {import("./realtime/protocol.js").StreamStart} [realtime] comes with the view that starts a stream of frames
 * @property {true} [replaced] in a real-time room: another session has synced for the same page, and gets all later events
 * @property {string} [refused] in a spectator's stream: the code with which the room ends it
 * @property {string} [frame] in a spectator's stream: a binary frame, in Base64
 * @property {number} [beat] in a spectator's stream: the number of a heartbeat
 * @property {EventMessage[]} [events]
 * @property {Reply[]} [replies]
 */

/** The app of `trunkline dev`, whose ID a starter's deployment uses too. */
export const DEFAULT_APP = "298754db2dbab6ec62605ceb0379eb7ee376580359449efe0caa3aa06cd56736";
/** The size limit of a page's message, in bytes. */
export const MAX_CALL = 256 << 10;
/** How many calls of a page may be in flight. Later ones wait, so that the room need not keep more replies. */
export const WINDOW = 64;
/** The close code whose reason is the code of a refusal. */
export const REFUSED = 4600;
/** The close code after which a page reconnects, or a post is retried. */
export const TRY_LATER = 4100;
/** The reason that goes with TRY_LATER when `join` threw after waiting for `create`. Released backends send this text. */
export const JOIN_FAILED = "Try again";
/** The close code for an exception on the backend, such as one in `join`. The client reconnects. */
export const INTERNAL = 1011;

/** Returns a room's name: "kind:id", or only the kind if the ID is empty. @param {string} kind @param {string} id */
export function nameOf(kind, id) {
  if (typeof id !== "string") throw new TypeError(`the ID of a ${kind} must be a string, got ${typeof id}`);
  return id ? `${kind}:${id}` : kind;
}

/** Reverses nameOf. @param {string} name */
export function splitName(name) {
  const [kind, ...rest] = name.split(":");
  return { kind, id: rest.join(":") };
}

/** Encodes a use of a room's method as the JSON text `["method", argument, ...]`. @param {string} method @param {unknown[]} args */
export function encodeUse(method, args) {
  const given = args.slice(0, args.findLastIndex((arg) => arg !== undefined) + 1);
  return JSON.stringify([method, ...checkJSON(given, `the arguments of ${method}`)]);
}
