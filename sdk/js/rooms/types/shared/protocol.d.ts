import type { Patch } from "./patch.js";
export type Up = {
    /**
     * distinguishes this connection's calls from those of the user's other connections
     */
    page: string;
    /**
     * counts the page's messages
     */
    n?: number;
    /**
     * the page needs no reply up to this number any more
     */
    settled: number;
    /**
     * in a confirmation: the backend has acknowledged all earlier messages, so the page will resend none
     */
    acked?: true;
    /**
     * the value that the room has sent. It keeps a later room of the same name from running the page's calls again
     */
    life?: string;
    /**
     * the one that the client expects, once it has one
     */
    version?: number;
    call?: string;
    input?: unknown;
    /**
     * in a sync: a real-time room may send binary frames instead of patches
     */
    frames?: 1;
};
export type Outcome = {
    value?: unknown;
    refused?: string;
    detail?: string;
    failed?: true;
    timedOut?: true;
};
export type Reply = Outcome & {
    n: number;
};
export type EventMessage = [name: string, data?: unknown];
export type Down = {
    /**
     * the number of the sync that it answers
     */
    sync?: number;
    /**
     * in the answer to a sync: the client's version if the room serves it, and otherwise the room's
     */
    version?: number;
    /**
     * in the answer to a sync: the room's version, if it serves the client an earlier one
     */
    latest?: number;
    /**
     * distinguishes the room from others that have had its name, in the answer to a sync
     */
    life?: string;
    /**
     * the room has deleted itself, and runs no further call. The page should leave
     */
    deleted?: true;
    /**
     * whether the user's view throws. It holds until the next such field or the answer to a sync
     */
    viewFailed?: boolean;
    /**
     * replaces the page's view
     */
    view?: unknown;
    /**
     * change the page's view
     */
    patches?: Patch[];
    /**
     * comes with the view that starts a stream of frames
     */
    realtime?: import("./realtime/protocol.js").StreamStart;
    /**
     * in a real-time room: another session has synced for the same page, and gets all later events
     */
    replaced?: true;
    /**
     * in a spectator's stream: the code with which the room ends it
     */
    refused?: string;
    /**
     * in a spectator's stream: a binary frame, in Base64
     */
    frame?: string;
    /**
     * in a spectator's stream: the number of a heartbeat
     */
    beat?: number;
    events?: EventMessage[];
    replies?: Reply[];
};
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
export declare const DEFAULT_APP = "298754db2dbab6ec62605ceb0379eb7ee376580359449efe0caa3aa06cd56736";
/** The size limit of a page's message, in bytes. */
export declare const MAX_CALL: number;
/** How many calls of a page may be in flight. Later ones wait, so that the room need not keep more replies. */
export declare const WINDOW = 64;
/** The close code whose reason is the code of a refusal. */
export declare const REFUSED = 4600;
/** The close code after which a page reconnects, or a post is retried. */
export declare const TRY_LATER = 4100;
/** The reason that goes with TRY_LATER when `join` threw after waiting for `create`. Released backends send this text. */
export declare const JOIN_FAILED = "Try again";
/** The close code for an exception on the backend, such as one in `join`. The client reconnects. */
export declare const INTERNAL = 1011;
/** Returns a room's name: "kind:id", or only the kind if the ID is empty. @param {string} kind @param {string} id */
export declare function nameOf(kind: string, id: string): string;
/** Reverses nameOf. @param {string} name */
export declare function splitName(name: string): {
    kind: string;
    id: string;
};
/** Encodes a use of a room's method as the JSON text `["method", argument, ...]`. @param {string} method @param {unknown[]} args */
export declare function encodeUse(method: string, args: unknown[]): string;
