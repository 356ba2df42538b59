import { connect, smooth } from "../../rooms/page/play.js";
import { move } from "./rules.js";
/** @import { Game } from "../../rooms/page/play.js" */

/** @type {import("./rules.js").Play} */
export async function play(url, nickname, onTick, onDrop) {
  /** @type {Game<typeof import("./trunkline-server.js").rooms>} */
  const game = await connect({ nodes: url, nickname });
  const arena = await game.arena.match();
  arena.subscribe(() => arena.status === "connected" && arena.state ? onTick(arena.state.tick) : onDrop());
  const frame = smooth(arena, { interpolate: ["x", "y"], own: (view) => view.blobs[game.user], predict: { steer: move } });
  return {
    frame(now, controls) {
      const { blobs: { [game.user]: me, ...others } = {}, pellets = [] } = frame(now, { steer: controls }) ?? {};
      return me && { me, others: Object.values(others), pellets };
    },
    scores: () => game.scores().joined,
  };
}
