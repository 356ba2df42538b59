import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { startGame } from "@trunkline/rooms/testing";
import { rooms } from "../server/rooms.ts";

const USERS = ["ann", "bob", "cat", "dan"];
const member = (user: string) => ({ user, name: user });
const start = (t: TestContext) => startGame(t, rooms);
type Game = Awaited<ReturnType<typeof start>>;

/** Runs one round of pairing. The queue's own alarm may have run already. */
const pair = (game: Game) => game.do("queue", "", (queue) => queue.alarm());

/** Queues users in order, each with an optional party code, and pairs them. */
async function search(game: Game, parties: Record<string, string | undefined>) {
  const queues = Object.keys(parties).map((user) => game.as(user).queue());
  for (const [index, party] of Object.values(parties).entries()) await queues[index].search(party);
  await pair(game);
  await game.awaitPosts();
  return queues;
}

async function startMatch(game: Game, present = USERS) {
  const [queue] = await search(game, Object.fromEntries(USERS.map((user) => [user, undefined])));
  const id = queue.state!.match!, players = present.map((user) => game.as(user).match(id));
  await Promise.all(players.map((player) => player.joined));
  return { id, queue, players };
}

async function winners(game: Game) {
  await game.awaitPosts();
  const { top } = await game.as("eve").ladder().joined;
  return top.filter(({ wins }) => wins).map(({ user, wins, rating }) => [user, wins, rating]);
}

test("friends wait for each other, and play on one team", async (t) => {
  const game = await start(t), code = crypto.randomUUID();
  const [ann] = await search(game, { ann: code, bob: undefined, cat: undefined, dan: undefined });
  assert.deepEqual([ann.state?.isWaiting, ann.state?.match], [true, undefined]);

  await search(game, { eve: code });
  assert.deepEqual(ann.state?.live.map(({ members }) => members.map(({ user }) => user)), [["ann", "eve", "bob", "cat"]]);
  await assert.rejects(ann.search(undefined), { code: "already-playing" });
  await assert.rejects(game.as("dan").match(ann.state!.match!).joined, { code: "closed" });
});

test("the queue keeps distant ratings apart until the players have waited", async (t) => {
  const game = await start(t);
  await game.do("ladder", "", (ladder) => {
    ladder.record([member("ann"), member("bob")], [member("eve"), member("fay")]);
    for (const player of ladder.state.chunks.flat()) player.rating = 10_000;
  });
  const [ann] = await search(game, { ann: undefined, bob: undefined, cat: undefined, dan: undefined });
  assert.equal(ann.state?.match, undefined);

  await game.do("queue", "", ({ state }) => { for (const ticket of state.tickets) ticket.since -= 600_000; });
  await pair(game);
  assert.ok(ann.state?.match);
});

test("a kick wins the match, which a spectator sees and the ladder records once through a crash", async (t) => {
  const game = await start(t), { id, queue, players: [ann] } = await startMatch(game), eve = game.as("eve").match.spectate(id);
  await eve.joined;
  await game.do("match", id, ({ state }) => {
    state.score[0] = 2;
    state.ball.x = 10;
    Object.assign(state.players[0], { x: 8.6, y: 0 });
  });
  await game.tick("match", id);
  ann.kick();
  await game.tick("match", id, 15);
  assert.deepEqual(eve.state?.score, [3, 0]);

  await game.crash();
  assert.deepEqual(await winners(game), [["ann", 1, 1016], ["bob", 1, 1016]]);
  assert.equal(queue.state?.match, undefined);
});

test("a match that a player never joins is not rated", async (t) => {
  const game = await start(t), { id, queue, players: [ann] } = await startMatch(game, USERS.slice(0, 3));
  await game.fireAlarm("match", id);
  assert.deepEqual([await winners(game), ann.state?.phase, queue.state?.match], [[], "over", undefined]);
});

test("an abandoned match ends with its score, and is then deleted", async (t) => {
  const game = await start(t), { id, players } = await startMatch(game);
  await game.do("match", id, ({ state }) => { state.score[1] = 1; });
  await Promise.all(players.map((player) => player.close()));
  await game.fireAlarm("match", id);
  assert.deepEqual(await winners(game), [["cat", 1, 1016], ["dan", 1, 1016]]);

  await game.fireAlarm("match", id);
  await assert.rejects(game.as("eve").match.spectate(id).joined, { code: "not-found" });
});
