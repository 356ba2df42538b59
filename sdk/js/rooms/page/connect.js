// Logs a client in, and dials its rooms. Both entry points build their `connect` on it.

import { connect as connectSession } from "@trunkline/client";
import { identify } from "@trunkline/client/identity";
import { Refusal } from "../shared/errors.js";
import { DEFAULT_APP, MAX_CALL, WINDOW } from "../shared/protocol.js";
import { gameOf } from "./game.js";
/** @import { App, Room as Session } from "@trunkline/client" */
/** @import { Identity } from "@trunkline/client/identity" */
/** @import { GameOptions } from "./client.js" */
/** @import { Connection, Link, Listener } from "./link.js" */

/** Starts a session in a room. @typedef {(listener: Listener, options?: { unreliable: boolean }) => Session} Open */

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
 * @param {GameOptions} options @param {(open: Open, link: Link) => Connection} attach
 * @param {(how: Parameters<typeof gameOf>[0] & { identity: Identity }, address: App) => any} [build] returns the game object
 */
export async function connectWith({ onNewVersion, ...options }, attach, build = gameOf) {
  const { version, remember = "document" in globalThis } = options, address = locate(options);
  const scope = `${address.nodes} ${address.app}`; // before `auto` extends its list
  const identity = await identify({ ...options, ...address, remember });

  /** @param {string} name @returns {import("./link.js").Dial} */
  const dial = (name) => (link) => attach((listener, transport) => {
    const keep = 2 * WINDOW * MAX_CALL; // so that `send` never throws
    const session = connectSession({ ...options, ...address, ...transport, remember, token: identity.token, keep, room: name, version: String(version ?? "") });
    forwardEvents(session, listener, name);
    return session;
  }, link);
  return build({ identity, version, onNewVersion, scope, dial }, address);
}

/** @param {Session} session @param {Listener} link @param {string} name the room's */
function forwardEvents(session, link, name) {
  session.on("message", (message) => link.receive(message));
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
