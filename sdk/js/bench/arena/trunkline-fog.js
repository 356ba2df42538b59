// Each player sees only the pellets nearby.

import { SIGHT, isNear } from "./rules.js";
import { Arena, Scores } from "./trunkline-server.js";

class Foggy extends Arena {
  /** @override */
  view() {
    const { tick, blobs, pellets } = this.state, me = blobs[this.user];
    return { tick, blobs, pellets: pellets.map((pellet) => isNear(me, pellet, SIGHT) ? pellet : null) };
  }
}

export const rooms = { scores: Scores, arena: Foggy };
