/**
 * Returns a list for the `nodes` option: the nearest node of the last measurement, then `node`. It measures all regions again in
 * the background and inserts them after the first entry, nearest first. Without an earlier measurement, the client waits briefly
 * for the nearest region, and starts there.
 * @param {string} node the URL of a node, or of the cluster's DNS name
 * @returns {string[]}
 */
export declare function auto(node: string): string[];
