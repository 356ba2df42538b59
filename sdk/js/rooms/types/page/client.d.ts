import { CallError, Refusal, isRefusal } from "../shared/errors.js";
import type { App, RoomOptions } from "@trunkline/client";
/** @import { App, RoomOptions } from "@trunkline/client" */
export { CallError, Refusal, isRefusal };
export { locate } from "./connect.js";
export { watchRoom } from "./store.js";
export type Game<Rooms> = import("../shared/types.js").Game<Rooms>;
export type Handle<R> = import("../shared/types.js").Handle<R>;
export type RoomStore<R> = import("../shared/types.js").RoomStore<R>;
export type UsedRoom<R> = import("../shared/types.js").UsedRoom<R>;
export type View<R> = import("../shared/types.js").View<R>;
export type Snapshot<Shown> = import("../shared/types.js").Snapshot<Shown>;
export type Status = import("../shared/types.js").Status;
export type GameOptions = Partial<App> & Omit<RoomOptions, "room" | "version" | "unreliable" | "keep"> & {
    version?: number;
    onNewVersion?: (version: number) => void;
};
/** @template Rooms @typedef {import("../shared/types.js").Game<Rooms>} Game */
/** @template R @typedef {import("../shared/types.js").Handle<R>} Handle */
/** @template R @typedef {import("../shared/types.js").RoomStore<R>} RoomStore */
/** @template R @typedef {import("../shared/types.js").UsedRoom<R>} UsedRoom */
/** @template R @typedef {import("../shared/types.js").View<R>} View */
/** @template Shown @typedef {import("../shared/types.js").Snapshot<Shown>} Snapshot */
/** @typedef {import("../shared/types.js").Status} Status */
/**
 * The options of `connect` in @trunkline/client, of which none is required. `remember` is true by default in a browser. `version` is the
 * one that the page expects of all kinds. By default, it expects of each kind the version that it sees first. `onNewVersion` is
 * called whenever the page joins or rejoins a room of a later version, whether or not that room still serves it.
 * @typedef {Partial<App> & Omit<RoomOptions, "room" | "version" | "unreliable" | "keep"> & { version?: number, onNewVersion?: (version: number) => void }} GameOptions
 */
/**
 * Logs the user in, as a guest unless there is a `token`, and returns the game's rooms. Write `connect<typeof rooms>()`.
 * It waits for as long as no node can be reached, and rejects if a node refuses the login or the first call of `token` throws.
 * @template Rooms
 * @param {GameOptions} [options]
 * @returns {Promise<Game<Rooms>>}
 */
export declare function connect<Rooms>(options?: GameOptions): Promise<Game<Rooms>>;
