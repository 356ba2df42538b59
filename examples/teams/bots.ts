// Keeps some bots in the queue, so that you can play alone or with one friend. They are ordinary clients.
import { setTimeout as sleep } from "node:timers/promises";
import { type Handle, connect } from "@trunkline/rooms/play";
import type { Match } from "./server/match.ts";
import { HALF_LENGTH, REACH, TICK_MS, distance } from "./server/pitch.ts";
import type { rooms } from "./server/rooms.ts";

async function runBot(nickname: string) {
  const game = await connect<typeof rooms>({ nodes: process.env.NODE_URL, nickname }), queue = game.queue();
  for (await queue.joined; ; await sleep(2000)) {
    if (queue.state?.match) await play(game.match(queue.state.match), game.user);
    else if (!queue.state?.isWaiting) await queue.search(undefined).catch(console.error);
  }
}

async function play(match: Handle<Match>, user: string) {
  for (; match.state?.phase !== "over" && match.status !== "closed"; await sleep(TICK_MS)) {
    if (match.state?.phase !== "playing") continue;
    const { players, ball } = match.state, seat = players.findIndex((player) => player.user === user), me = players[seat];
    const goal = { x: seat < 2 ? HALF_LENGTH : -HALF_LENGTH, y: 0 }, range = distance(ball, goal);
    const lead = seat % 2 ? 6 : 1.2; // one bot of each team defends
    const spot = { x: ball.x + lead * (ball.x - goal.x) / range, y: ball.y + lead * ball.y / range }, pace = 0.7 / Math.max(1, distance(me, spot));
    match.run({ x: pace * (spot.x - me.x), y: pace * (spot.y - me.y) });
    if (distance(me, ball) < REACH && distance(me, goal) > range + 0.8) match.kick();
  }
  await match.close();
}

await Promise.all(Array.from({ length: Number(process.argv[2] ?? 3) }, (_, index) => runBot(`Bot ${index + 1}`)));
