/** The pause before a failed handler runs again doubles between these limits. */
export declare const FIRST_RETRY_MS = 2000, MAX_RETRY_MS = 300000;
/** The total time for which a failing alarm or post is retried before it is given up. */
export declare const RETRY_TIME_MS = 86400000;
export type Retry = {
    /**
     * the milliseconds after the last failure
     */
    pause: number;
    /**
     * the first failure
     */
    since: number;
    /**
     * the end of the pause
     */
    due: number;
};
/**
 * Records when an alarm or a post has first failed in this process, and when it may run again. Its times are Unix milliseconds.
 * @typedef {object} Retry
 * @property {number} pause the milliseconds after the last failure
 * @property {number} since the first failure
 * @property {number} due the end of the pause
 */
/** The backoff of each alarm and post whose handler has failed in this backend. Each key names the work of one handler in one room. */
export declare class Retries {
    #private;
    /** @param {string} key */
    hasFailed(key: string): boolean;
    /** Returns when the pause under a key ends, in Unix milliseconds, or 0 if no failure is recorded under it. @param {string} key */
    dueAt(key: string): number;
    /**
     * Stores a failure under the key, starts a pause that doubles with each failure up to `limit`, and returns the new Retry.
     * @param {string} key
     */
    fail(key: string, limit?: number): {
        pause: number;
        since: number;
        due: number;
    };
    /** @param {string} key */
    forget(key: string): void;
}
