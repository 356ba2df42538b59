import type { Host } from "../host/host.js";
import type { CallIdentity, Kept } from "./receipts.js";
export type ServerCall = CallIdentity & {
    method: string;
    args: unknown[];
    unknownFor?: number;
};
export type ServerReply = Kept & {
    error?: keyof typeof STATUSES;
    message?: string;
};
/** @import { Host } from "../host/host.js" */
/** @import { CallIdentity, Kept } from "./receipts.js" */
/**
 * `unknownFor` is the time in ms since the first attempt whose response was lost.
 * @typedef {CallIdentity & { method: string, args: unknown[], unknownFor?: number }} ServerCall
 */
/**
 * The body of a response. After an `error`, the call has changed nothing, except that "unknown" cannot tell. "deleting" asks for a retry.
 * @typedef {Kept & { error?: keyof typeof STATUSES, message?: string }} ServerReply
 */
/** An error status keeps the request from putting a new room into the store. */
declare const STATUSES: {
    invalid: number;
    mismatch: number;
    unknown: number;
    failed: number;
    deleting: number;
    full: number;
};
/** @param {Request} request */
export declare const isServerCall: (request: Request) => boolean;
/** @param {Host} host @param {Request} request */
export declare function receiveServerCall(host: Host, request: Request): Promise<Response>;
/** @param {Host} host @param {unknown} call @returns {Promise<{ status: number, reply: ServerReply }>} */
export declare function runServerCall(host: Host, call: unknown): Promise<{
    status: number;
    reply: ServerReply;
}>;
export {};
