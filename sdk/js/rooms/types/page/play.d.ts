import type { GameOptions } from "./client.js";
/** @import { GameOptions } from "./client.js" */
export { CallError, Refusal, isRefusal, locate, watchRoom } from "./client.js";
export { networkOf } from "./realtime/connection.js";
export { smooth } from "./realtime/smooth.js";
export type Game<Rooms> = import("../shared/types.js").PlayableGame<Rooms>;
export type PlayableGame<Rooms> = import("../shared/types.js").PlayableGame<Rooms>;
export type MatchEntrance<R> = import("../shared/types.js").MatchEntrance<R>;
export type InputValues<R> = import("../shared/types.js").InputValues<R>;
export type Handle<R> = import("../shared/types.js").Handle<R>;
export type Spectated<R> = import("../shared/types.js").Spectated<R>;
export type View<R> = import("../shared/types.js").View<R>;
export type SmoothOptions<R, Own> = import("../shared/types.js").SmoothOptions<R, Own>;
export type Smoothed<R> = import("../shared/types.js").Smoothed<R>;
export type PlayOptions = GameOptions & {
    unreliable?: boolean;
};
/** @template Rooms @typedef {import("../shared/types.js").PlayableGame<Rooms>} Game */
/** @template Rooms @typedef {import("../shared/types.js").PlayableGame<Rooms>} PlayableGame */
/** @template R @typedef {import("../shared/types.js").MatchEntrance<R>} MatchEntrance */
/** @template R @typedef {import("../shared/types.js").InputValues<R>} InputValues */
/** @template R @typedef {import("../shared/types.js").Handle<R>} Handle */
/** @template R @typedef {import("../shared/types.js").Spectated<R>} Spectated */
/** @template R @typedef {import("../shared/types.js").View<R>} View */
/** @template R @template Own @typedef {import("../shared/types.js").SmoothOptions<R, Own>} SmoothOptions */
/** @template R @typedef {import("../shared/types.js").Smoothed<R>} Smoothed */
/**
 * The options of the smaller client. With `unreliable: false`, real-time rooms stay on a WebSocket, which is the default in Safari and on iOS.
 * @typedef {GameOptions & { unreliable?: boolean }} PlayOptions
 */
/**
 * Logs the user in, and returns the game's rooms, like `connect` in @trunkline/rooms/client. Write `connect<typeof rooms>()`.
 * @template Rooms
 * @param {PlayOptions} [options]
 * @returns {Promise<Game<Rooms>>}
 */
export declare function connect<Rooms>({ unreliable, ...options }?: PlayOptions): Promise<Game<Rooms>>;
