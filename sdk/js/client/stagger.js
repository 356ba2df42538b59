// Tries several nodes with staggered starts, so that a silent node does not hold up the others.

const STAGGER = 500; // how long a node has to answer before the next one is tried too

/**
 * Calls `attempt` for the first node, and for one more every 500 ms. It resolves with the first result and its node. It rejects with
 * the last error once all attempts so far have failed, even if nodes are left.
 * @template T
 * @param {string[]} nodes @param {(node: string) => Promise<T>} attempt
 * @param {(result: T) => void} [discard] receives the results that come too late
 * @returns {Promise<[T, string]>}
 */
export function staggered(nodes, attempt, discard) {
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  let pending = 0, won = false;

  return new Promise((resolve, reject) => {
    /** @param {number} i */
    const start = (i) => {
      pending++;
      if (nodes[i + 1]) timer = setTimeout(start, STAGGER, i + 1);
      attempt(nodes[i]).then((result) => {
        if (won) return discard?.(result);
        won = true;
        clearTimeout(timer);
        resolve([result, nodes[i]]);
      }, (error) => {
        if (--pending) return;
        clearTimeout(timer);
        reject(error);
      });
    };
    start(0);
  });
}
