import type { Log } from "../backend.js";
export type CallKind = "create" | "read" | "list" | "delete";
/** @import { Log } from "../backend.js" */
/** @typedef {"create" | "read" | "list" | "delete"} CallKind */
/** Special values of a backend's load. DEGRADED asks for no new rooms, and FAILED also gives up the current rooms. */
export declare const DEGRADED: number, FAILED: number;
/** A check hangs after this time in which no call makes progress. */
export declare const HANG_AFTER_MS = 5500;
/** The error for a call to the store that has had no result for too long. */
export declare class HangError extends Error {
    constructor();
}
export declare class StoreHealth {
    #private;
    /** The total number of failed checks. It is never reset. */
    failedChecks: number;
    /** @param {Log} log */
    constructor(log: Log);
    /** The special load that the backend reports to its node: DEGRADED or FAILED, or 0 while the store counts as healthy. */
    get load(): number;
    /** @param {unknown} error @param {number} tookMs @param {CallKind} [kind] */
    checkFailed(error: unknown, tookMs: number, kind?: CallKind): void;
    checkPassed(): void;
    /**
     * Counts a room's successful call as a passed check, if the last check failed on the same kind of call. The next check may be queued
     * behind such calls for a long time.
     * @param {CallKind} kind
     */
    callSucceeded(kind: CallKind): void;
}
