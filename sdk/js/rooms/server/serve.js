import { mkdirSync } from "node:fs";
import { directoryBucket, serve as serveHandlers } from "@trunkline/backend";
import { accessOf, variable } from "./environment.js";
import { handlersOf, withoutTypedOptions } from "./handlers.js";
/** @import { Backend, Options } from "@trunkline/backend" */
/** @import { TypedOptions, Rooms } from "./handlers.js" */

/** The address of `trunkline dev`, and the folder in which its backends keep their rooms. */
const DEV_NODE = "localhost:7147", DEV_STORE = ".trunkline/rooms";
/** Matches a loopback address with a port. A tunnel to such a node needs no TLS. */
const LOCAL_PORT = /^\s*(localhost|127(\.\d+){3}|\[::1\]):\d+\s*$/i;
const RELEASE_AFTER_MS = 30_000;

/**
 * Runs a game's backend until the process gets SIGINT or SIGTERM. The variables NODE_URL, APP_SECRET, STORE_DIR and BACKEND_NAME stand in
 * for the options `nodes`, `secret`, `store` and `name`. Without a node's address, it serves `trunkline dev` on this machine.
 * BACKEND_FALLBACK_URL and BACKEND_FALLBACK_ADDRESSES, a comma-separated list, stand in for `fallback` unless the option `nodes` is set.
 * @param {Rooms} rooms
 * @param {Partial<Options> & TypedOptions} [options] mostly as for `serve` of @trunkline/backend. `releaseAfter` is 30,000 by default
 * @returns {Backend}
 */
export function serve(rooms, options = {}) {
  const completed = complete({ ...withoutTypedOptions(options), functionTimeout: options.functionTimeout });
  const backend = serveHandlers(completed, handlersOf(rooms, { ...options, ...completed }));
  for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => backend.close().then(() => process.exit()));
  return backend;
}

/** @param {Partial<Options>} options @returns {Options} */
function complete(options) {
  const { nodes: given, secret } = accessOf(options), nodes = given ?? DEV_NODE;
  return {
    releaseAfter: Math.max(RELEASE_AFTER_MS, 2 * (options.rejoinWait ?? 0)),
    name: variable("BACKEND_NAME"),
    plain: [nodes].flat().every((node) => LOCAL_PORT.test(node)),
    ...!options.nodes && fallbackOption(),
    ...options,
    nodes,
    secret,
    store: options.store ?? openDirectory(!given),
  };
}

function fallbackOption() {
  const url = variable("BACKEND_FALLBACK_URL"), addresses = variable("BACKEND_FALLBACK_ADDRESSES")?.split(",").map((address) => address.trim());
  if (!url !== !addresses) throw new TypeError("incomplete fallback: set both BACKEND_FALLBACK_URL and BACKEND_FALLBACK_ADDRESSES, or neither");
  return url && addresses ? { fallback: { url, addresses } } : {};
}

/**
 * Returns the bucket in STORE_DIR. Without that variable, it creates and uses .trunkline/rooms in development, and otherwise throws,
 * because a default folder in a container would lose its rooms.
 * @param {boolean} isDev
 */
function openDirectory(isDev) {
  const folder = variable("STORE_DIR");
  if (folder) return directoryBucket(folder);
  if (!isDev) throw new TypeError("missing store: set STORE_DIR to a folder, or pass the option store");
  mkdirSync(DEV_STORE, { recursive: true });
  return directoryBucket(DEV_STORE);
}
