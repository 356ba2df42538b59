// Each player sees only the pellets nearby.

import { importPeer } from "../rooms-shared.js";
import { SIGHT, isNear } from "./rules.js";
import { Arena, Blob, Pellet } from "./colyseus-server.js";

const { StateView, schema, t } = await importPeer("@colyseus/schema");

const World = schema({ tick: t.uint32().default(0), blobs: t.map(Blob), pellets: t.array(Pellet).view() }, "FoggyWorld");

class Foggy extends Arena {
  /** @override */
  state = new World();

  /** @override */
  tick() {
    super.tick();
    const pellets = [...this.state.pellets];
    for (const client of this.clients) {
      const blob = this.state.blobs.get(client.sessionId), view = client.view ??= new StateView(), me = { x: blob?.x, y: blob?.y };
      for (const pellet of pellets) {
        const isSeen = isNear(me, pellet, SIGHT);
        if (isSeen !== view.has(pellet)) view[isSeen ? "add" : "remove"](pellet);
      }
    }
  }
}

export const rooms = { arena: Foggy };
