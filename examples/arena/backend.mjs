// Players race for a coin. Clients only send a target, so they cannot cheat on speed or score.
//
//   node examples/arena/backend.mjs DIRECTORY [HOST:PORT]

import { randomInt } from "node:crypto";
import { CloseError, directoryBucket, serve } from "../../sdk/js/backend/backend.js"; // or "@trunkline/backend"

const WIDTH = 640, HEIGHT = 360;
const PICKUP_DISTANCE = 24;
const PIXELS_PER_TICK = 8;
const MAX_PLAYERS = 8;
const MAX_SAVED_PLAYERS = 100;

const randomPoint = () => ({ x: randomInt(40, WIDTH - 40), y: randomInt(40, HEIGHT - 40) });

/** @param {{ x: number, y: number }} a @param {typeof a} b */
const distance = (a, b) => Math.hypot(a.x - b.x, a.y - b.y);

/** @param {import("../../sdk/js/backend/backend.js").Room} room */
function tick(room) {
  for (const { data: { player, target } } of room.sessions) {
    const fraction = Math.min(1, PIXELS_PER_TICK / distance(player, target));
    player.x += Math.round((target.x - player.x) * fraction);
    player.y += Math.round((target.y - player.y) * fraction);
  }

  const players = room.sessions.map(({ data, connected }) => ({ ...data.player, away: !connected }));
  const winner = players.find((player) => !player.away && distance(player, room.data.coin) < PICKUP_DISTANCE);
  if (winner && !room.alarm) { // while an alarm is set, the coin is claimed already
    room.data.claim = { user: winner.user, nextCoin: randomPoint() };
    room.setAlarm(Date.now()); // the alarm runs once the claim is committed, so no crash takes back a score
  }

  room.broadcast(JSON.stringify({ coin: room.data.coin, players, backend: process.pid }), { unreliable: true });
}

const [directory, nodes = "localhost:7147"] = process.argv.slice(2);
const store = directoryBucket(directory);
const backend = serve({ nodes, secret: "dev-secret", plain: true, store, grace: 200, releaseAfter: 30_000 }, {
  load(room) {
    room.data = room.saved ? JSON.parse(String(room.saved)) : { coin: randomPoint(), players: [] };
    room.every(1000 / 30, () => tick(room));
  },

  save: (room) => JSON.stringify(room.data),

  join(room, session) {
    const { user, name } = session;
    const saved = [...room.data.players];
    if (room.sessions.length > MAX_PLAYERS) throw new CloseError(4600, "The arena is full; join another room");

    for (const other of room.sessions) {
      if (other !== session && other.user === user) other.close(4602, "You have joined again");
    }

    const returning = saved.find((old) => old.user === user);
    const player = returning ?? { user, name: name.slice(0, 24), hue: randomInt(360), score: 0, ...randomPoint() };
    session.data = { player, target: player };

    // Save at most MAX_SAVED_PLAYERS players. The present ones come first, so the limit drops only absent ones.
    const present = room.sessions.map(({ data }) => data.player);
    room.data.players = [...new Set([...present, ...saved])].slice(0, MAX_SAVED_PLAYERS);
  },

  message(room, session, message) {
    const [, x, y] = /^(\d{1,4}) (\d{1,4})$/.exec(String(message)) ?? [];
    if (!x) throw new Error("invalid target");
    session.data.target = { x: Math.min(Number(x), WIDTH), y: Math.min(Number(y), HEIGHT) };
  },

  // The alarm gives a point to the player for whom `tick` has claimed the coin, and places the next coin.
  alarm({ data }) {
    for (const player of data.players) {
      if (player.user === data.claim.user) player.score++;
    }
    data.coin = data.claim.nextCoin;
  },

  disconnect(room, { data }) {
    data.target = data.player; // stand still
  },

  error(room, error, { handler, session }) {
    if (handler !== "message") return "reload"; // the room's state may be half changed

    // An invalid message has changed nothing, so close only its sender's session, and let the room continue.
    console.warn(error);
    session?.close(4601, "Send a target such as '320 180'");
    return "continue";
  },
});

for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => backend.close().then(() => process.exit()));
