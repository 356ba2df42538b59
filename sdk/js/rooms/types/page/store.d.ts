import type { Entrance, RoomStore } from "../shared/types.js";
/** @import { Entrance, RoomStore } from "../shared/types.js" */
/**
 * Returns a store for Svelte, Vue and other frameworks, which keeps the user in a room while it has subscribers. All stores and React hooks
 * for a room share one connection, so the user stays through a hot reload or a component swap.
 * @template R
 * @param {Entrance<R>} kind such as `game.match`
 * @param {string} [id]
 * @returns {RoomStore<R>}
 */
export declare function watchRoom<R>(kind: Entrance<R>, id?: string): RoomStore<R>;
