import type { Backend, Options } from "@trunkline/backend";
import type { TypedOptions, Rooms } from "./handlers.js";
/**
 * Runs a game's backend until the process gets SIGINT or SIGTERM. The variables NODE_URL, APP_SECRET, STORE_DIR and BACKEND_NAME stand in
 * for the options `nodes`, `secret`, `store` and `name`. Without a node's address, it serves `trunkline dev` on this machine.
 * BACKEND_FALLBACK_URL and BACKEND_FALLBACK_ADDRESSES, a comma-separated list, stand in for `fallback` unless the option `nodes` is set.
 * @param {Rooms} rooms
 * @param {Partial<Options> & TypedOptions} [options] mostly as for `serve` of @trunkline/backend. `releaseAfter` is 30,000 by default
 * @returns {Backend}
 */
export declare function serve(rooms: Rooms, options?: Partial<Options> & TypedOptions): Backend;
