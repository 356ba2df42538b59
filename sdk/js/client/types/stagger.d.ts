/**
 * Calls `attempt` for the first node, and for one more every 500 ms. It resolves with the first result and its node. It rejects with
 * the last error once all attempts so far have failed, even if nodes are left.
 * @template T
 * @param {string[]} nodes @param {(node: string) => Promise<T>} attempt
 * @param {(result: T) => void} [discard] receives the results that come too late
 * @returns {Promise<[T, string]>}
 */
export declare function staggered<T>(nodes: string[], attempt: (node: string) => Promise<T>, discard?: (result: T) => void): Promise<[T, string]>;
