import { checkKeys, checkText } from "../checks.js";
import { fetchThroughProxy } from "../network/proxied.js";
import { signToken } from "../token.js";

export const TOKEN_SECONDS = 300;

/**
 * @typedef {object} AppAccess
 * @property {string | URL} url the client port of any node, such as "https://edge.example.com"
 * @property {string} secret the app's secret
 * @property {string} [app] the app's ID. The default is derived from the secret, and is correct only for the app's first secret
 * @property {boolean} [exactSecret] whether white space and a byte order mark belong to the secret
 * @property {import("node:tls").ConnectionOptions} [tls] TLS options, such as `ca`, as for `serve`. Calls with equal options share connections
 * @property {string} [backendVersion] the version that the room's backend must have; otherwise the status is 409
 * @property {string} [region] the home of a room that the request opens, unless the room has a named home already
 */

/**
 * Sends an HTTP request to a room, whose handler sees `caller.server`. Call it only on a server, because the secret must stay hidden from
 * users. A room asks another with `room.fetch` instead.
 * @param {AppAccess} access
 * @param {string} room the room's name or ID
 * @param {string} [path] the path within the room, with an optional query
 * @param {RequestInit} [init] as for `fetch`
 * @returns {Promise<Response>}
 */
export async function fetchRoom(access, room, path = "", init = {}) {
  checkKeys("option", access, ["url", "secret", "app", "exactSecret", "tls", "backendVersion", "region"]);
  checkText("room", room, 1, 64);
  if (access.tls && typeof access.tls !== "object") throw new TypeError("invalid tls: pass the options of tls.connect, such as { ca }");
  if (access.tls && "dispatcher" in init) throw new TypeError("tls and dispatcher are mutually exclusive: give the TLS options to the dispatcher");

  const { secret, app, exactSecret } = access, url = roomURL(String(access.url), room, path), headers = new Headers(init.headers);
  const token = signToken(secret, { user: "server", room, lifetime: TOKEN_SECONDS, app, exactSecret }, true);
  if (access.backendVersion) headers.set("trunkline-backend-version", encodeURIComponent(access.backendVersion));
  if (access.region) headers.set("trunkline-region", encodeURIComponent(access.region));

  // Send the token as Authorization. If the caller has set that header, put the token in the query, so that the node passes the header on.
  if (headers.has("authorization")) url.search += `${url.search && "&"}token=${token}`;
  else headers.set("authorization", `Bearer ${token}`);
  return fetchThroughProxy(url, { ...init, headers }, access.tls || undefined);
}

/** @param {string} node @param {string} room @param {string} path */
export function roomURL(node, room, path) {
  if (!/^https?:\/\//i.test(node) || !URL.canParse(node)) throw new TypeError('invalid url: use the client port, such as "http://localhost:8080"');
  const { origin, pathname } = new URL(node), prefix = `${pathname.replace(/\/$/, "")}/room/${encodeURIComponent(room)}`;
  const url = new URL(origin + prefix + (/^([/?]|$)/.test(path) ? path : `/${path}`));
  if (!`${url.pathname}/`.startsWith(`${prefix}/`)) throw new TypeError('the room or the path leads out of the room: remove "." and ".."');
  if (url.searchParams.has("token")) throw new TypeError("the query parameter token belongs to Trunkline: use another name");
  return url;
}
