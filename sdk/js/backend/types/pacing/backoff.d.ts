/**
 * Returns a pause for a caller that counts its failures.
 * @param {number} n is 1 for the first pause @param {number} first @param {number} [limit]
 */
export declare function nthPause(n: number, first: number, limit?: number): number;
/**
 * Returns a pause for a caller that remembers the previous one.
 * @param {number} previous is 0 before the first pause @param {number} first @param {number} limit
 */
export declare function nextPause(previous: number, first: number, limit: number): number;
