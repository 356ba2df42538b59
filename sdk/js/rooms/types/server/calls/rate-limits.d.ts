/** @import { Call, RateLimit } from "../call.js" */
import type { Call, RateLimit } from "../call.js";
export type Usage = [user: string, times: number[]];
export type SavedRateLimits = [call: string, usage: Usage[]][];
/** The times of each user's recent rate-limited calls in one room. */
export declare class RateLimits {
    #private;
    /** @param {Map<unknown, Call<unknown, unknown>>} calls by name @param {SavedRateLimits} [saved] */
    constructor(calls: Map<unknown, Call<unknown, unknown>>, saved?: SavedRateLimits);
    get isEmpty(): boolean;
    /** Counts a call and returns 0, or returns the milliseconds until the limit allows one. @param {RateLimit} limit @param {string} user */
    take(limit: RateLimit, user: string): number;
    /** Reports whether `take` has refused a user's last call, and would refuse another. @param {RateLimit} limit @param {string} user */
    refusesAgain(limit: RateLimit, user: string): boolean;
    /** Returns undefined if there is nothing to save. The result never changes. @returns {SavedRateLimits | undefined} */
    save(): SavedRateLimits | undefined;
    /** Moves the clock forward, for the test kit. @param {number} ms */
    skip(ms: number): void;
}
