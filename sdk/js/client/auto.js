// Prefers the region of a cluster that is nearest to this client.

const TIMEOUT = 3000; // per request, in milliseconds

/** The nearest region, keyed by node. Kept in memory if localStorage is unavailable. @type {Record<string, string>} */
let nearest = {};
try {
  nearest = localStorage ?? nearest;
} catch {}

/** Returns a node's JSON response. It rejects the error page or the default page of a proxy. @param {string} url */
async function get(url) {
  const controller = new AbortController(); // React Native may lack AbortSignal.timeout, and nodes serve this file without imports
  const timer = setTimeout(() => controller.abort(), TIMEOUT);
  try {
    const answer = await fetch(url, { cache: "no-store", signal: controller.signal }), json = await answer.json();
    if (!answer.ok) throw new Error(`${url} has status ${answer.status}`);
    return json;
  } finally {
    clearTimeout(timer);
  }
}

/** Returns the reachable regions, nearest first. @param {string} node */
async function measure(node) {
  const found = [], [protocol, , , ...prefix] = node.split("/"); // React Native's URL may not implement these parts
  // A region that names no path prefix has the same one as `node`.
  for (const { host, port, path = ["", ...prefix].join("/") } of await get(node + "/discovery/v2/ping")) {
    const url = `${protocol}//${/^[^[]*:/.test(host) ? `[${host}]` : host}:${port}${path}`;
    try {
      await get(url + "/livez"); // opens the connection
      const began = performance.now();
      await get(url + "/livez");
      found.push({ url, rtt: performance.now() - began });
    } catch {} // skip unreachable regions
  }
  return found.sort((a, b) => a.rtt - b.rtt).map(({ url }) => url);
}

/**
 * Returns a list for the `nodes` option: the nearest node of the last measurement, then `node`. It measures all regions again in
 * the background and inserts them after the first entry, nearest first.
 * @param {string} node the URL of a node, or of the cluster's DNS name
 * @returns {string[]}
 */
export function auto(node) {
  node = node.replace(/\/+$/, "");
  const key = "trunkline nearest to " + node, best = nearest[key];
  const nodes = best && best !== node ? [best, node] : [node];
  measure(node).then((regions) => {
    if (regions.length) nearest[key] = regions[0];
    nodes.splice(0, nodes.length, ...new Set([nodes[0], ...regions, node]));
  }).catch(() => {});
  return nodes;
}
