/** @import { RateLimit } from "./call.js" */
import type { RateLimit } from "./call.js";
/** The times of each user's recent rate-limited calls in one loaded room. They are not saved. */
export declare class RateLimits {
    #private;
    /** Counts a call and returns 0, or returns the milliseconds until the limit allows one. @param {RateLimit} limit @param {string} user */
    take(limit: RateLimit, user: string): number;
    /** Moves the clock forward, for the test kit. @param {number} ms */
    skip(ms: number): void;
}
