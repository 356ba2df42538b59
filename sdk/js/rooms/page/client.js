// @trunkline/rooms/client calls typed rooms from a browser or from Node. It imports nothing of a game's backend but types.

import { connect as connectSession } from "@trunkline/client";
import { identify } from "@trunkline/client/identity";
import { CallError, Refusal, isRefusal } from "../shared/errors.js";
import { DEFAULT_APP, MAX_CALL, WINDOW } from "../shared/protocol.js";
import { gameOf } from "./game.js";
/** @import { App, RoomOptions } from "@trunkline/client" */
/** @import { Link } from "./link.js" */

export { CallError, Refusal, isRefusal };
export { watchRoom } from "./store.js";

/** @template Rooms @typedef {import("../shared/types.js").Game<Rooms>} Game */
/** @template R @typedef {import("../shared/types.js").Handle<R>} Handle */
/** @template R @typedef {import("../shared/types.js").RoomStore<R>} RoomStore */
/** @template R @typedef {import("../shared/types.js").UsedRoom<R>} UsedRoom */
/** @template R @typedef {import("../shared/types.js").View<R>} View */
/** @template Shown @typedef {import("../shared/types.js").Snapshot<Shown>} Snapshot */
/** @typedef {import("../shared/types.js").Status} Status */

/**
 * The options of `connect` in @trunkline/client, of which none is required. `remember` is true by default in a browser. `version` is the
 * one that the page expects of all kinds. By default, it expects of each kind the version that it sees first.
 * @typedef {Partial<App> & Omit<RoomOptions, "room" | "version" | "unreliable" | "keep"> & { version?: number }} GameOptions
 */

/**
 * Returns the nodes and the app of a game, with defaults for those that are missing. The default node is the one that has served the page,
 * or `trunkline dev` outside a browser. The default app is that of `trunkline dev`. In a browser, a node may be a path on the page's host.
 * @param {Partial<App>} [address]
 * @returns {App}
 */
export function locate({ nodes, app } = {}) {
  return { nodes: Array.isArray(nodes) ? nodes : wholeURL(nodes?.trim() || "/"), app: app?.trim() || DEFAULT_APP };
}

/**
 * Returns a node's absolute URL, with the page's origin before a path. It throws for a host name without a scheme, which a browser would
 * take for a path.
 * @param {string} node
 */
function wholeURL(node) {
  if (/^\/(?!\/)/.test(node)) return (globalThis.location?.origin ?? "http://localhost:8080") + node;
  if (/^https?:\/\/./.test(node)) return node;
  throw new TypeError(`the node "${node}" must begin with http:// or https://`);
}

/**
 * Logs the user in, as a guest unless there is a `token`, and returns the game's rooms. Write `connect<typeof rooms>()`.
 * It waits for as long as no node can be reached, and rejects if a node refuses the login or the first call of `token` throws.
 * @template Rooms
 * @param {GameOptions} [options]
 * @returns {Promise<Game<Rooms>>}
 */
export async function connect(options = {}) {
  const { version, remember = "document" in globalThis } = options, address = locate(options);
  const scope = `${address.nodes} ${address.app}`; // before `auto` extends its list
  const identity = await identify({ ...options, ...address, remember });

  /** @param {string} name @returns {import("./link.js").Dial} */
  const dial = (name) => (link) => {
    const keep = 2 * WINDOW * MAX_CALL; // so that `send` never throws
    const session = connectSession({ ...options, ...address, remember, token: identity.token, keep, room: name, version: String(version ?? "") });
    forwardEvents(session, link, name);
    return session;
  };
  return gameOf({ identity, version, scope, dial });
}

/** @param {ReturnType<typeof connectSession>} session @param {Link} link @param {string} name the room's */
function forwardEvents(session, link, name) {
  session.on("message", (message) => link.receive(String(message)));
  session.on("gap", () => link.sync());
  session.on("lost", () => queueMicrotask(() => link.sync())); // the session may be about to report its end
  session.on("waiting", (waiting) => link.noteConnection(session.status === "connected", waiting));
  session.on("status", (status, why) => {
    if (why?.final) link.end(why.code, why.reason);
    else link.noteConnection(status === "connected", session.waiting, why);
    const isExpected = !why || why.code === 1000 || link.snapshot.error instanceof Refusal;
    if (!isExpected) console.warn(`Room ${name}: ${status}. ${why.reason}`);
  });
}
