import type { Entrance } from "../shared/types.js";
export type UsedRoom<R> = import("../shared/types.js").UsedRoom<R>;
/** @import { Entrance } from "../shared/types.js" */
/** @template R @typedef {import("../shared/types.js").UsedRoom<R>} UsedRoom */
/**
 * Keeps a component in a room while it is mounted, and renders it again when the room changes. It returns the room's state, status and
 * calls. The calls and `on` stay the same functions until the ID changes. All hooks of a room share one connection.
 * Destructure the calls by name: spreading the result copies none of them.
 * @template R
 * @param {Entrance<R>} kind such as `game.match`
 * @param {string} [id]
 * @returns {UsedRoom<R>}
 */
export declare function useRoom<R>(kind: Entrance<R>, id?: string): UsedRoom<R>;
