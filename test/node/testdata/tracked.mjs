// A game whose rooms are broken in the way that their names say. Any message repairs a room, and "release" also unloads it.
// A room also unloads when its client leaves.
import { serve } from "../../../sdk/js/backend/backend.js";

const [nodes, secret] = process.argv.slice(2), repaired = new Set();

/** @param {{ name: string }} room */
function fail({ name }) {
  if (!repaired.has(name)) throw new Error("game data");
}

serve({ nodes, secret, plain: true }, {
  load(room) {
    if (room.name === "bad:load") room.track("match.migrate", () => fail(room));
    else if (room.name === "bad:hang") void room.do(() => room.track("match.buy", () => new Promise(() => {})));
    else room.every(50, () => room.track("match.view", () => fail(room)));
  },
  message(room, _session, message) {
    repaired.add(room.name);
    if (String(message) === "release") room.release();
  },
  leave: (room) => room.release(),
  error: () => "continue",
});
