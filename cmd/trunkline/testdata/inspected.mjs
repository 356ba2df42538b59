// The backend of inspector_e2e_test.go, and a player who prints each state of bag:ann. Arguments: TUNNEL CLIENT_URL APP STORE_DIR.

import { createRequire } from "node:module";
import { directoryBucket, issueToken } from "../../../sdk/js/backend/backend.js";
import { connect } from "../../../sdk/js/rooms/page/client.js";
import { Room, call, refuse, serve, task } from "../../../sdk/js/rooms/server/rooms.js";

const WebSocket = createRequire(new URL("../../../sdk/js/", import.meta.url))("ws");
const [nodes, url, app, dir] = process.argv.slice(2), secret = process.env.APP_SECRET;

class Bag extends Room {
  state = { zone: "north", coins: 0, id: Number.MAX_SAFE_INTEGER };
  view() { return this.state; }
  open = call(() => { this.expire.start("later", { delay: 3_600_000 }); });
  expire = task({ done: () => { this.state.coins = 0; } });
  credit(coins) { return coins < 0 ? refuse("negative", `got ${coins}`) : this.state.coins += coins; }
  crash() { throw new Error("out of \x1b[2Jstock"); }
}

let isBroken = false;
class Broken extends Room {
  state = isBroken ? JSON.parse("") : {};
}

const backend = serve({ bag: Bag, broken: Broken }, { nodes, secret, store: directoryBucket(dir), inspect: true });
isBroken = true;
await backend.ready;

const game = await connect({ nodes: url, app, token: issueToken(secret, { user: "ann", app }), WebSocket }), bag = game.bag("ann");
await bag.open();
bag.subscribe(() => console.log("player sees", JSON.stringify(bag.state)));
console.log("ready");
