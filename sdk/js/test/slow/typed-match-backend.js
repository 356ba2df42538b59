// The backend of typed-match.test.js.

import { RealtimeRoom, seats } from "../../rooms/server/rooms.js";
import { serveInFleet } from "./typed-process.js";

class Arena extends RealtimeRoom {
  tickEvery = 1000;
  seats = seats(16);
  state = { most: 0 };
  join() { this.state.most = Math.max(this.state.most, this.online.length); }
  view() { return { most: this.state.most, online: this.online }; }
}

await serveInFleet({ arena: Arena }, { grace: 1000 });
