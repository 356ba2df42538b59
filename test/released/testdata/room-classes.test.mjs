// Plays the room classes of the last release's guides. It runs in a directory with their code blocks.

import assert from "node:assert/strict";
import { test } from "node:test";
import { startGame } from "@trunkline/rooms/testing";
import { Arena } from "./blobs.ts";
import { Chat } from "./chat.ts";
import { rooms as duelRooms } from "./duel.ts";
import { Party } from "./party.ts";
import { Scores } from "./scores.ts";
import { Auction } from "./server/auction.ts";
import { Race } from "./server/race.ts";
import { Story } from "./story.ts";
import { Table } from "./table.ts";
import { Turns } from "./turns.ts";

// The pages only declare these functions.
globalThis.move = (blob, { dx }) => void (blob.x += dx);
globalThis.askModel = async function* (prompt) {
  yield* [prompt, " ends"];
};

test("an auction keeps the highest bid through a crash", async (t) => {
  const game = await startGame(t, { auction: Auction });
  await game.as("ann").auction("1").bid(5);
  await game.crash();
  const bob = game.as("bob").auction("1");
  await assert.rejects(bob.bid(5), { code: "too-low" });
  assert.deepEqual(bob.state, { price: 5, leader: "ann" });
});

test("inputs move cars and blobs", async (t) => {
  const game = await startGame(t, { race: Race, arena: Arena });
  const race = await game.as("ann").race.match();
  race.drive(2);
  await game.tick("race", race.id, 3);
  assert.deepEqual(race.state.cars.ann, { x: 6, speed: 2 });

  const arena = await game.as("ann").arena.match();
  arena.steer({ dx: 7, dy: 0 });
  await game.tick("arena", arena.id);
  assert.deepEqual(arena.state.blobs.ann, { x: 7, y: 0 });
});

test("an alarm ends the turns", async (t) => {
  const game = await startGame(t, { turns: Turns });
  const turns = game.as("ann").turns("1");
  await turns.move();
  await game.fireAlarm("turns", "1");
  await assert.rejects(turns.move(), { code: "game-over" });
});

test("a party admits four", async (t) => {
  const game = await startGame(t, { party: Party });
  for (const [i, user] of ["ann", "bob", "cat", "dan"].entries()) {
    const { players } = await game.as(user).party("1").joined;
    assert.equal(players.length, i + 1);
  }
  await assert.rejects(game.as("eve").party("1").joined, { code: "full" });
});

test("a chat limits messages, and lets only moderators ban", async (t) => {
  const game = await startGame(t, { chat: Chat });
  const ann = game.as("ann").chat("1");
  for (let i = 0; i < 5; i++) await ann.say("hello");
  await assert.rejects(ann.say("hello"), { code: "rate-limited" });
  await assert.rejects(ann.ban("bob"), { code: "forbidden" });

  await game.as({ user: "mia", data: { role: "mod" } }).chat("1").ban("bob");
  await assert.rejects(game.as("bob").chat("1").joined, { code: "banned" });
});

test("a duel posts its winner", async (t) => {
  const game = await startGame(t, duelRooms);
  const duel = game.as("ann").duel("1");
  for (let i = 0; i < 10; i++) await duel.hit();
  await game.awaitPosts();
  assert.equal(await game.server.leaderboard().winsOf("ann"), 1);
});

test("a task writes a story", async (t) => {
  const game = await startGame(t, { story: Story });
  await game.as("ann").story("1").tell("it");
  await game.awaitTasks();
  assert.deepEqual(await game.as("bob").story("1").joined, { text: "it ends", status: "idle" });
});

test("views hide hands and rank players", async (t) => {
  const game = await startGame(t, { table: Table, scores: Scores });
  const ann = game.as("ann").table("1");
  await ann.draw();
  assert.equal(ann.state.hand.length, 1);
  assert.deepEqual(await game.as("bob").table("1").joined, { hand: [], cardsLeft: 3 });

  await game.do("scores", "1", (room) => void room.state.players.push({ user: "bob", score: 1 }, { user: "ann", score: 2 }));
  const { top, isLeader } = await game.as("ann").scores("1").joined;
  assert.deepEqual([top.map(({ user }) => user), isLeader], [["ann", "bob"], true]);
});
