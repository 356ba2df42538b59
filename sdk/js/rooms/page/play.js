// @trunkline/rooms/play is @trunkline/rooms/client with quick match, real-time rooms and spectators. Other games can keep the smaller client.

import { connectWith } from "./connect.js";
import { withMatch } from "./match.js";
import { RealtimeConnection } from "./realtime/connection.js";
import { isWebKit } from "./realtime/upgrade.js";
import { SpectatorStream, fetchFrom, gameWithSpectators } from "./spectate.js";
/** @import { GameOptions } from "./client.js" */

export { CallError, Refusal, isRefusal, locate, watchRoom } from "./client.js";
export { networkOf } from "./realtime/connection.js";
export { smooth } from "./realtime/smooth.js";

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
export async function connect({ unreliable = !isWebKit(), ...options } = {}) {
  const mayUpgrade = unreliable && "WebTransport" in globalThis;
  const game = await connectWith(options, (open, link) => new RealtimeConnection(link, open, { mayUpgrade }), (how, { nodes }) => (
    gameWithSpectators(how, (room, listener) => new SpectatorStream(fetchFrom(nodes, how.identity.token, room), listener))
  ));
  return withMatch(game);
}
