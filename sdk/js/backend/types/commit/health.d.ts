import type { Log } from "../backend.js";
export type CallKind = "create" | "read" | "list" | "delete";
/** @import { Log } from "../backend.js" */
/** @typedef {"create" | "read" | "list" | "delete"} CallKind */
/** The loads with which a backend asks for no new rooms, and also gives up its rooms. */
export declare const DEGRADED: number, FAILED: number;
/** A call has had no result for too long. */
export declare class HangError extends Error {
    constructor();
}
export declare class StoreHealth {
    #private;
    /** It never falls. */
    failedChecks: number;
    /** @param {Log} log */
    constructor(log: Log);
    /** DEGRADED or FAILED, or 0 while the store works. */
    get load(): number;
    /** Begins or ends the wait of DOUBT_AFTER_MS. @param {boolean} doubts */
    setDoubt(doubts: boolean): void;
    /** @param {unknown} error @param {number} tookMs @param {CallKind} [kind] */
    checkFailed(error: unknown, tookMs: number, kind?: CallKind): void;
    checkPassed(): void;
    /** Ends a failure if a room has done what the check could not. The next check may wait long behind such calls. @param {CallKind} kind */
    callSucceeded(kind: CallKind): void;
}
