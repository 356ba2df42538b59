// The functions with which a room learns about a connection, and ends a user's connections. They are imports, because a game may use any
// name on `Room`.

import { checkCode } from "./room.js";
import { currentRun } from "./host/run.js";

/**
 * The client that a function serves, as `caller` returns it.
 * @typedef {object} CallerInfo
 * @property {string} region the region of the node to which the client is connected, or "" if it is unknown
 */

/** @param {string} name */
function requireRun(name) {
  const run = currentRun();
  if (!run) throw new Error(`${name}() works only in a room's function, such as a call or join`);
  return run;
}

/**
 * Returns the client whose call, join or view is running, also after an `await`. `claims` is the `data` of its token, or an empty object.
 * Other functions, such as a post's method, `leave`, `alarm` and `tick`, have no client, so their `region` is "" and their `claims` are
 * empty. It throws outside a room's function.
 * @template {object} [Claims=Record<string, any>]
 * @returns {CallerInfo & { readonly claims: Partial<Claims> }}
 */
export function caller() {
  const { caller: known } = requireRun("caller"), info = { region: known.region ?? "" };
  // Not enumerable, so that a game which shows or saves the whole object does not leak the claims.
  return /** @type {any} */ (Object.defineProperty(info, "claims", { get: () => structuredClone(known.claims) ?? {} }));
}

/**
 * Returns the version of the client whose call, input, join or view is running, from the class's `static oldestClient` up to its `version`.
 * In all other functions, it is the class's `version`. A view that uses it is still computed only once for each version.
 * It throws outside a room's function.
 * @returns {number}
 */
export function clientVersion() {
  return requireRun("clientVersion").clientVersion;
}

/**
 * Reports whether a view is being computed for a spectator. A view that returns without reading `this.user` is computed once for all
 * spectators. It throws outside a room's function.
 * @returns {boolean}
 */
export function isSpectator() {
  return requireRun("isSpectator").isSpectator;
}

/**
 * Removes a user from the room, together with the running function's changes. The user's `leave` runs, and all of that user's tabs are
 * closed with a refusal. A user who returns goes through `join`, so keep bans in the state. A spectator's tabs are closed too.
 * If the backend crashes before it has closed the tabs, they rejoin.
 * @param {string} user
 * @param {string} [code] of the refusal, as for `refuse`
 */
export function kick(user, code = "kicked") {
  if (typeof user !== "string") throw new TypeError(`kick(user) needs a user ID, got ${typeof user}`);
  checkCode(code);
  requireRun("kick").kick(user, code);
}
