// A backend with a real-time room, quick match and a rate limit, on the packages of the given checkout. APP_SECRET has its secret.
//
//   node arena.mjs CHECKOUT NODE STORE

import { pathToFileURL } from "node:url";

const [checkout, nodes, directory] = process.argv.slice(2);
const { directoryBucket } = await import(pathToFileURL(`${checkout}/sdk/js/backend/backend.js`).href);
const { RealtimeRoom, call, input, seats, serve } = await import(pathToFileURL(`${checkout}/sdk/js/rooms/server/rooms.js`).href);

const CENTURY_MS = 36_500 * 86_400_000;

class Arena extends RealtimeRoom {
  seats = seats(2);
  state = { ships: {}, rules: { speed: 2.5 } };

  view() {
    return this.state.ships;
  }

  join() {
    this.state.ships[this.user] ??= { x: 0, coins: 0 };
    if (this.online.length === 2) this.seats.close();
  }

  fly = input(() => {
    this.state.ships[this.user].x += this.state.rules.speed;
  });

  claim = call(() => this.state.ships[this.user].coins += 10, { rateLimit: { calls: 1, per: CENTURY_MS } });
}

serve({ arena: Arena }, { name: "stored", nodes, plain: true, rejoinWait: 500, store: directoryBucket(directory) });
