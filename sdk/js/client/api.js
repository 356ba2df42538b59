// The HTTP API of a node: requests to it, and new rooms.

import { explain, timeoutSignal, uniqueID } from "./runtime.js";
import { staggered } from "./stagger.js";

/**
 * The address of an app.
 * @typedef {object} App
 * @property {string | string[]} nodes one or more nodes, such as "https://eu.example.com" or "https://example.com/edge". They
 *   are tried in turn
 * @property {string} app the app ID, 64 hex digits
 */

export const CONNECT_OPTIONS =
  "nodes, app, room, token, nickname, remember, unreliable, stayAtNode, keep, version, backendVersion, region, certificateHash, WebSocket";

/** @param {string | string[]} nodes */
export const addresses = (nodes) => {
  const list = [nodes].flat().map((node) => String(node).trim()).filter(Boolean);
  if (!list.length || !list.every((node) => /^https?:\/\/./.test(node))) throw new TypeError(`nodes "${nodes}" must begin with http:// or https://`);
  return list.map((node) => node.replace(/\/+$/, ""));
};

/**
 * Returns the nodes in the order in which to try them. A list from `auto` names its first node when it has measured the regions.
 * @param {(string | string[]) & { nearest?: Promise<string> }} nodes
 */
export const inOrder = async (nodes) => [...new Set(addresses(nodes.nearest ? [await nodes.nearest, ...nodes] : nodes))];

/**
 * Throws for an unknown option. Ignoring a mistyped `token` would log the player in as a guest.
 * @param {object} options @param {string} known the valid options, separated by ", "
 */
export function checkOptions(options, known) {
  for (const key of Object.keys(options)) {
    if (!known.split(", ").includes(key)) throw new TypeError(`unknown option "${key}": use ${known}`);
  }
}

/**
 * Posts to the first reachable node. While a node is silent, the next one gets the request too. A request with an idempotency key
 * waits instead, because only one node knows that key. A node that knows neither the app nor the token may belong to another cluster,
 * so its rejection counts only if every node agrees, or if a majority rejects the token.
 * @param {App} app @param {string} path @param {number} time timeout per node, in milliseconds
 * @param {string | Uint8Array} body @param {Record<string, string>} [headers]
 * @returns {Promise<any>}
 */
export async function post({ nodes, app }, path, time, body, headers) {
  let failure, rejection;
  const untried = new Set(await inOrder(nodes));
  let votesLeft = untried.size / 2;
  /** @param {string} node */
  const send = async (node) => {
    const url = `${node}/${String(app).toLowerCase()}/${path}`;
    const request = { method: "POST", headers, body: /** @type {BodyInit} */ (body), signal: timeoutSignal(time) };
    untried.delete(node);
    new Request(url, request); // throws for an invalid URL or header, which `fetch` would report like a failure of the network
    const answer = await fetch(url, request).catch((cause) => {
      throw new Error(explain(node, cause.cause?.message ?? cause.message), { cause });
    });
    const json = await answer.json().catch(() => {});
    if (answer.ok && json) return json;
    const message = json?.message ?? `${node} is not a Trunkline node: status ${answer.status}, without JSON`;
    throw Object.assign(new Error(message), { code: json?.code, status: answer.status });
  };
  let isFinal = false;
  /** @param {any} error */
  const note = (error) => {
    if (error.code === "not_renewable") {
      rejection = error;
      votesLeft--;
    } else if (error.code === "not_found" || error.code === "app_not_found") rejection ??= error;
    else if (!isFinal) {
      failure = error;
      isFinal = error.code && error.status < 500; // only a node's own rejection holds for all nodes
    }
    throw error;
  };
  while (untried.size && !isFinal) {
    try {
      return (await staggered([...untried].slice(0, headers?.["Idempotency-Key"] ? 1 : Infinity), (node) => send(node).catch(note)))[0];
    } catch { /* noted */ }
  }
  throw votesLeft < 0 && !isFinal ? rejection : failure ?? rejection;
}

/**
 * Creates a room and returns its ID. The backend receives `data`, and has `backendVersion` if that option is set. `region` names
 * the room's home. The app's own server passes its secret as `token`, which exempts it from an agent's limits for users.
 * It cannot create a typed room.
 * @param {App & { token: string, data?: string | Uint8Array, backendVersion?: string, region?: string }} options
 * @returns {Promise<string>}
 */
export async function createRoom({ token, data = "", backendVersion = "", region, ...app }) {
  checkOptions(app, "nodes, app, token, data, backendVersion, region");
  return (await post(app, "create?backendVersion=" + encodeURIComponent(backendVersion), 30_000, data, {
    Authorization: token,
    "Idempotency-Key": uniqueID().join(""), // keeps a retry on another node from creating a second room
    ...region && { "Trunkline-Region": encodeURIComponent(region) },
    "Content-Type": "application/octet-stream", // React Native on Android sends no body without a type
  })).stateId;
}
