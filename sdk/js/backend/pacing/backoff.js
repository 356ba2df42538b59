// Computes the pauses of exponential backoff, which double from a first length up to a limit. A caller that needs jitter adds its own.

/**
 * Returns the length of the nth pause of a backoff: `first`, doubled for each earlier pause, but at most `limit`.
 * @param {number} n is 1 for the first pause @param {number} first @param {number} [limit]
 */
export function nthPause(n, first, limit = Infinity) {
  return Math.min(first * 2 ** (n - 1), limit);
}

/**
 * Returns the length of a backoff's next pause: `first` at the start, and then twice the previous pause, but at most `limit`.
 * @param {number} previous is 0 before the first pause @param {number} first @param {number} limit
 */
export function nextPause(previous, first, limit) {
  return previous ? Math.min(2 * previous, limit) : first;
}
