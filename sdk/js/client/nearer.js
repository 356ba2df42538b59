// Takes a session to the nearest of its nodes, once that node has been ready for a while.

import { CLOSE, GAP, GO_AWAY } from "./codec.js";
import { addresses } from "./api.js";
import { LASTING, LONG_SEARCH, NEAR, ROUND, SAMPLES, SEARCH, SLOWEST_ROUND, SPREAD, STEADY, TRIAL, TRIAL_POLL, isNearer } from "./nearer-rules.js";
import { timeoutSignal } from "./runtime.js";
/** @import { Frame } from "./codec.js" */
/** @import { Connection } from "./connection.js" */

/**
 * What the requests to one route of a node have found out. All rooms of the page share it.
 * @typedef {object} Gauge
 * @property {number[]} samples the round trips of the last probes that have found the node ready
 * @property {number} probedAt
 * @property {Promise<any>} [answer]
 * @property {boolean} [wasDown] a probe has found the node not ready
 */

/** @type {Record<string, Gauge>} */
const gauges = {};
/** @param {string} key a node for its probes, or else the URL */
const gaugeOf = (key) => gauges[key] ??= { samples: [], probedAt: 0 };
/** @param {string} node */
const rttOf = (node) => Math.min(...gaugeOf(node).samples);

/**
 * Reports whether a full set of probes shows a node to be no nearer than the connection's node. It first drops samples older than SEARCH.
 * @param {string} node @param {Connection} connection
 */
function isFar(node, connection) {
  const gauge = gaugeOf(node);
  if (Date.now() - gauge.probedAt > SEARCH) gauge.samples = []; // the client may be in another network by now
  return gauge.samples.length === SAMPLES && !isNearer(rttOf(node), connection.leastRTT);
}

/**
 * Fetches a URL and resolves with its JSON, or with undefined on failure or after ROUND. If the JSON's `status` is "ok", it records the
 * round trip in the Gauge, and otherwise marks the node as having been down. If a room has just asked, it reuses that answer.
 * @param {string} url
 * @returns {Promise<any>}
 */
function ask(url, gauge = gaugeOf(url)) {
  if (Math.abs(Date.now() - gauge.probedAt) < ROUND * 0.7) return /** @type {Promise<any>} */ (gauge.answer);

  const began = performance.now();
  gauge.probedAt = Date.now();
  return gauge.answer = fetch(url, { cache: "no-store", signal: timeoutSignal(ROUND) })
    .then((answer) => answer.json())
    .catch(() => {})
    .then((json) => {
      if (json?.status === "ok") gauge.samples = [...gauge.samples, performance.now() - began].slice(-SAMPLES);
      else gauge.wasDown = true;
      return json;
    });
}

/**
 * Returns a URL for each region that `node` has listed: the URL `node`, with the region's host and port, and its path if it has one.
 * @param {{ host: string, port: number, path?: string }[]} list @param {string} node
 */
const urlsOf = (list, node) => list.map(({ host, port, path = "$1" }) => node.replace(/\/\/[^/]*(.*)/, `//${host}:${port}${path}`));

/**
 * Returns a function with which one session searches for a nearer node. It probes the other nodes in rounds, and calls `move` once the
 * nearest has been ready for enough rounds in a row. Their number doubles after a move that failed or did not last. The search ends when
 * the connection closes, its round trip is below NEAR, or after SEARCH, or LONG_SEARCH if the client has had a nearer node.
 * @param {(string | string[]) & { nearest?: unknown }} nodes a list from `auto` has `nearest`, and grows later
 * @param {(node: string) => Promise<void>} move tries to replace the current connection
 * @returns {(connection: Connection, own: string) => Promise<void>} looks for a nearer node than `own` while the connection lasts
 */
export function seeker(nodes, move) {
  let lastNode = "", began = 0; // of the latest connection
  let homeRTT = Infinity; // the shortest round trip of all connections
  /** @type {string[]} */
  let regions = [];
  /** For each node, the number of moves to it that have failed or not lasted. @type {Record<string, number>} */
  const setbacks = {};

  return async (connection, own) => {
    if (Date.now() - began > LASTING) setbacks[lastNode] = 0;
    lastNode = own;
    began = Date.now();

    const extraRounds = Math.random() * SPREAD;
    /** The rounds in a row in which each node was ready. @type {Record<string, number>} */
    let streaks = {};
    for (let pause = ROUND, roundBegan = performance.now(); ;) {
      const open = await connection.wait(roundBegan + pause * (0.75 + Math.random() / 2) - performance.now());
      roundBegan = performance.now();
      homeRTT = Math.min(homeRTT, connection.leastRTT);
      const displaced = isNearer(homeRTT, connection.leastRTT), given = addresses(nodes);
      if (!open || connection.leastRTT < NEAR || Date.now() - began > (displaced ? LONG_SEARCH : SEARCH)) return;

      // If the client has had a nearer node, or its list is from `auto`, fetch the regions' URLs as further candidates. Requests to a DNS
      // name keep reaching the far node, and `auto` has missed regions that were down.
      if (displaced || nodes.nearest) ask(own + "/discovery/v2/ping").then((list) => regions = urlsOf(list, own)).catch(() => {});

      // Drop nodes known to be far, unless the client has had a nearer one. A node that was down stays, since it looks far while busy.
      const candidates = [...new Set([...given, ...regions])].filter((node) =>
        displaced || node !== own && (!given.includes(node) || gaugeOf(node).wasDown || !isFar(node, connection)));

      const ready = await survey(connection, candidates);
      streaks = Object.fromEntries(ready.map((node) => [node, (streaks[node] ?? 0) + 1]));
      pause = ready.length ? ROUND : Math.min(pause + pause / 16, SLOWEST_ROUND);

      const [nearest] = ready.sort((a, b) => rttOf(a) - rttOf(b));
      if (!nearest || streaks[nearest] < STEADY * 2 ** (setbacks[nearest] ??= 0) + extraRounds) continue;
      if (setbacks[nearest] < 5) setbacks[nearest]++; // counted in advance, and reset once the move has lasted
      streaks[nearest] = 0;
      await move(nearest);
    }
  };
}

/**
 * Measures the current connection's round trip, probes each candidate's /readyz, and returns those that are ready and may be nearer than
 * the connection's node. It returns none if the session cannot move.
 * @param {Connection} connection @param {string[]} candidates
 */
async function survey(connection, candidates) {
  for (let i = 0; i < SAMPLES; i++) { // more samples of the current node keep jitter from making another one look nearer
    if (!candidates.length || !await connection.isMovable()) return [];
  }
  const answers = await Promise.all(candidates.map((node) => ask(node + "/readyz", gaugeOf(node))));
  return candidates.filter((node, i) => answers[i]?.status === "ok" && !isFar(node, connection));
}

/**
 * Measures a new connection, and resolves with whether `next` is nearer than `current`, and can replace it without loss. It resolves
 * with false at a gap, a go-away or a close, after SAMPLES answers that are not nearer, and after TRIAL.
 * @param {Connection} next @param {Connection} current @param {Frame[]} frames gets the frames of `next` meanwhile
 */
export async function passesTrial(next, current, frames) {
  for (let answers = 0, began = Date.now(); answers < SAMPLES && Date.now() - began < TRIAL && await next.wait(TRIAL_POLL);) {
    const movable = frames.length && await next.isMovable(); // the first frame confirms or refuses the join
    if (frames.some(({ type }) => type === GAP || type === GO_AWAY || type === CLOSE)) return false;
    if (movable && isNearer(next.leastRTT, current.leastRTT)) return true;
    if (movable) answers++;
  }
  return false;
}
