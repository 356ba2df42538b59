import { Host } from "./host/host.js";
import type { Handlers, Options } from "@trunkline/backend";
import type { RoomClass } from "../shared/types.js";
import type { ErrorContext } from "./host/reporter.js";
export type Rooms = Record<string, RoomClass | Handlers>;
export type Loaded = {
    host: Host;
};
export type TypedOptions = {
    /**
     * the milliseconds after which an async function fails, and changes nothing. A function that blocks the
     * event loop for that long, and for at least 5 seconds, ends the process instead. It is 15,000 by default, Infinity turns it off, and it does not apply under a debugger
     */
    functionTimeout?: number;
    /**
     * receives each exception of a typed room, for an error tracker. It is
     * not awaited, and does not receive refusals
     */
    onError?: (error: unknown, context: ErrorContext) => unknown;
    /**
     * the functions that a rollout also runs on its copy of a room, besides the constructor,
     * `migrate` and `view`. List those that have no outside effects, or that skip them if `isDryRun()` is true
     */
    dryRun?: readonly ("join" | "tick")[];
    /**
     * lets operators and holders of the app's secret read and edit rooms with `trunkline rooms` and the console
     */
    inspect?: boolean;
};
/**
 * Turns a game's classes into handlers for `serve` of @trunkline/backend, which then requires the `store` option. Use it to handle
 * signals yourself.
 * @param {Rooms} rooms
 * @param {Pick<Options, "rejoinWait" | "releaseAfter" | "maxMessage" | "log"> & TypedOptions} [options] pass the same `rejoinWait`, `releaseAfter`,
 *   `maxMessage`, `functionTimeout` and `log` as to `serve`
 * @returns {{ kinds: Record<string, Handlers> }}
 */
export declare function handlersOf(rooms: Rooms, options?: Pick<Options, "rejoinWait" | "releaseAfter" | "maxMessage" | "log"> & TypedOptions): {
    kinds: Record<string, Handlers>;
};
/** Returns the options that are left for @trunkline/backend. @template {TypedOptions} Given @param {Given} options @returns {Omit<Given, keyof TypedOptions>} */
export declare function withoutTypedOptions<Given extends TypedOptions>({ functionTimeout, onError, dryRun, inspect, ...others }: Given): Omit<Given, keyof TypedOptions>;
