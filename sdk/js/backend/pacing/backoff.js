// The one backoff: a pause that doubles from its first length up to a limit. A caller that needs jitter adds its own.

/**
 * Returns a pause for a caller that counts its failures.
 * @param {number} n is 1 for the first pause @param {number} first @param {number} [limit]
 */
export function nthPause(n, first, limit = Infinity) {
  return Math.min(first * 2 ** (n - 1), limit);
}

/**
 * Returns a pause for a caller that remembers the previous one.
 * @param {number} previous is 0 before the first pause @param {number} first @param {number} limit
 */
export function nextPause(previous, first, limit) {
  return previous ? Math.min(2 * previous, limit) : first;
}
