/** The names, as in PROBES, of the timer functions that must not be faked during any step of a test. */
export declare const ESSENTIAL: string[];
/** The real `Date.now`, taken from a new context, which no test runner has replaced. @type {() => number} */
export declare const realNow: () => number;
/**
 * Works like setTimeout, but no runner replaces it, and it does not keep the process alive. It returns a function that cancels the call.
 * @param {() => void} action @param {number} ms
 */
export declare function realTimeout(action: () => void, ms: number): () => void;
/** @param {number} ms @returns {Promise<void>} */
export declare function realSleep(ms: number): Promise<void>;
/**
 * Starts a timer of each named kind, or of all kinds, and returns the names of those that have not fired after two PAUSE_MS.
 * @param {string[]} [names]
 */
export declare function stoppedTimers(names?: string[]): Promise<string[]>;
/** The error of a test whose fake timers keep the backend from running. */
export declare class FakeTimersError extends Error {
    /** @param {string} problem */
    constructor(problem: string);
}
/** Probes the named kinds of timers, and throws a FakeTimersError if one does not fire. @param {string[]} names */
export declare function checkTimers(names: string[]): Promise<void>;
/**
 * Points the SDK's timer imports at the real timers if those are back, and then throws if fake timers would keep a backend from starting.
 * That includes setInterval, for the heartbeats that renew its lease.
 */
export declare function checkTimersForStart(): Promise<void>;
/**
 * Returns a function that turns off any mock timers of node:test that were turned on after this call. The mocked functions cannot clear a
 * backend's real timers, which would then keep the process alive. Other runners end their processes themselves.
 * @param {object} t the test's context
 */
export declare function mockTimersUndo(t: object): () => Promise<void>;
/** Throws if a node would refuse a new token because Date is faked. @param {number} lifetime the token's, in seconds */
export declare function checkDate(lifetime: number): void;
