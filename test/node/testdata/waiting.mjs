// A healthy game in which each message starts a function that waits for ten seconds.
import { setTimeout as sleep } from "node:timers/promises";
import { serve } from "../../../sdk/js/backend/backend.js";

const [nodes, secret] = process.argv.slice(2);

serve({ nodes, secret, plain: true, name: "waiting" }, {
  message: (room) => room.track("match.narrate", () => sleep(10_000)), // as a slow service would
});
