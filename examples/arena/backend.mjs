// The backend of a real-time game: players race for a coin. Clients only send a target, so they cannot cheat on speed or score.
//
//   node examples/arena/backend.mjs [HOST:PORT]

import { randomInt } from "node:crypto";
import { readFile, rename, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { CloseError, serve } from "../../sdk/js/backend/backend.js"; // "@trunkline/backend" in your own project

const WIDTH = 640, HEIGHT = 360, PICKUP_DISTANCE = 24;
const TICK_MS = 50, PIXELS_PER_TICK = 12;
const MAX_EMPTY_TICKS = 30_000 / TICK_MS; // a created room is empty until its creator joins
const MAX_PLAYERS = 8, MAX_SAVED_PLAYERS = 100;

const file = (room) => `${tmpdir()}/arena-${room.id}.json`;
const randomPoint = () => ({ x: randomInt(40, WIDTH - 40), y: randomInt(40, HEIGHT - 40) });
const distance = (a, b) => Math.hypot(a.x - b.x, a.y - b.y);

function move({ player, target }) {
  const fraction = Math.min(1, PIXELS_PER_TICK / distance(player, target));
  player.x += Math.round((target.x - player.x) * fraction);
  player.y += Math.round((target.y - player.y) * fraction);
}

async function save(room) {
  const present = new Map(room.sessions.map(({ user, data }) => [user, data.player]));
  const absent = room.data.savedPlayers.filter(([user]) => !present.has(user));
  room.data.savedPlayers = [...present, ...absent].slice(0, MAX_SAVED_PLAYERS);
  await writeFile(file(room) + ".new", JSON.stringify(room.data));
  await rename(file(room) + ".new", file(room)); // atomic, so a crash leaves a complete file
}

async function tick(room, emptyTicks) {
  if (room.sessions.length === 0) return emptyTicks < MAX_EMPTY_TICKS ? scheduleTick(room, emptyTicks + 1) : room.release();
  for (const session of room.sessions) move(session.data);
  const players = room.sessions.map((session) => session.data.player);
  const winner = players.find((player) => distance(player, room.data.coin) < PICKUP_DISTANCE);
  if (winner) {
    winner.score++;
    room.data.coin = randomPoint();
    await save(room); // before the broadcast, so players only see scores that survive a crash
  }
  room.broadcast(JSON.stringify({ coin: room.data.coin, players, backend: process.pid }), { unreliable: true });
  scheduleTick(room);
}

const scheduleTick = (room, emptyTicks = 0) => setTimeout(() => room.do(() => tick(room, emptyTicks)), TICK_MS);

serve({ nodes: process.argv[2] ?? "localhost:7147", secret: "dev-secret", plain: true }, {
  async load(room) {
    const saved = await readFile(file(room), { encoding: "utf8", flag: "a+" });
    room.data = saved ? JSON.parse(saved) : { coin: randomPoint(), savedPlayers: [] };
    scheduleTick(room);
  },
  join(room, session) {
    if (room.sessions.length > MAX_PLAYERS) throw new CloseError(4600, "The arena is full; join another room");
    const newPlayer = { name: session.name.slice(0, 24), hue: randomInt(360), score: 0, ...randomPoint() };
    const player = { ...newPlayer, ...new Map(room.data.savedPlayers).get(session.user) };
    session.data = { player, target: player };
  },
  message(room, session, message) {
    const [, x, y] = /^(\d{1,4}) (\d{1,4})$/.exec(String(message)) ?? [];
    if (!x) throw new CloseError(4601, "Invalid target; send two whole numbers, such as '320 180'");
    session.data.target = { x: Math.min(Number(x), WIDTH), y: Math.min(Number(y), HEIGHT) };
  },
});
