/**
 * Returns the length of the nth pause of a backoff: `first`, doubled for each earlier pause, but at most `limit`.
 * @param {number} n is 1 for the first pause @param {number} first @param {number} [limit]
 */
export declare function nthPause(n: number, first: number, limit?: number): number;
/**
 * Returns the length of a backoff's next pause: `first` at the start, and then twice the previous pause, but at most `limit`.
 * @param {number} previous is 0 before the first pause @param {number} first @param {number} limit
 */
export declare function nextPause(previous: number, first: number, limit: number): number;
