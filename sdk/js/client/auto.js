// Prefers the region of a cluster that is nearest to this client.

const TIMEOUT = 3000; // per request, in milliseconds
const COLD_TRIPS = 4; // the round trips of a measurement, with those that open the connection
const GRACE = 200; // the first join waits for the regions for at most as long as the list of regions took, and this much more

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

/** Returns the URL of one ready node in each region. @param {string} node @returns {Promise<string[]>} */
async function listRegions(node) {
  const [protocol, , , ...prefix] = node.split("/"); // React Native's URL may not implement these parts
  /** @type {{ host: string, port: number, path?: string }[]} */
  const regions = await get(node + "/discovery/v2/ping");
  // A region that names no path prefix has the same one as `node`.
  return regions.map(({ host, port, path = ["", ...prefix].join("/") }) => `${protocol}//${/^[^[]*:/.test(host) ? `[${host}]` : host}:${port}${path}`);
}

/** Returns the round trip to a node whose connection is open. @param {string} url */
async function measure(url) {
  const began = performance.now();
  await get(url + "/livez");
  return performance.now() - began;
}

/**
 * Connects to all regions at once, and measures each as soon as it answers. After each result, it calls `report` with the regions
 * so far, nearest first.
 * @param {string} node @param {(regions: string[]) => void} report
 * @returns {Promise<string>} the node for the first join: the nearest region so far once waiting does not pay, or else `node`
 */
async function measureAll(node, report) {
  const asked = performance.now(), urls = await listRegions(node), listed = performance.now();
  /** @type {{ url: string, rtt: number }[]} */
  const found = [];
  /** The last measurement. They take turns, so that they do not disturb each other. @type {Promise<unknown>} */
  let turn = Promise.resolve();
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  let timer;
  return new Promise((resolve) => {
    const deadline = listed + (urls.length > 1 ? listed - asked + GRACE : 0);
    /** @param {number} time */
    const decideAt = (time) => {
      clearTimeout(timer);
      timer = setTimeout(() => resolve(found[0]?.url ?? node), Math.max(0, Math.min(time, deadline) - performance.now()));
    };
    decideAt(deadline);
    Promise.all(urls.map(async (url) => {
      await get(url + "/livez"); // opens the connection
      const measured = turn.then(() => measure(url));
      turn = measured.catch(() => {});
      found.push({ url, rtt: await measured });
      report(found.sort((a, b) => a.rtt - b.rtt).map((region) => region.url));
      decideAt(listed + COLD_TRIPS * found[0].rtt); // by then, a nearer region has answered
    }).map((one) => one.catch(() => {}))).then(() => decideAt(0)); // skip unreachable regions
  });
}

/**
 * Returns a list for the `nodes` option: the nearest node of the last measurement, then `node`. It measures all regions again in
 * the background and inserts them after the first entry, nearest first. Without an earlier measurement, the client waits briefly
 * for the nearest region, and starts there.
 * @param {string} node the URL of a node, or of the cluster's DNS name
 * @returns {string[]}
 */
export function auto(node) {
  node = node.replace(/\/+$/, "");
  const key = "trunkline nearest to " + node, best = nearest[key];
  const nodes = best && best !== node ? [best, node] : [node];
  const first = measureAll(node, (regions) => {
    nodes.splice(0, nodes.length, ...new Set([nodes[0], ...regions, node]));
    try {
      nearest[key] = regions[0];
    } catch {} // the storage is full
  }).catch(() => node);
  // The client reads this property. It is not enumerable, so the result stays an ordinary list.
  return Object.defineProperty(nodes, "nearest", { value: best ? Promise.resolve(best) : first });
}
