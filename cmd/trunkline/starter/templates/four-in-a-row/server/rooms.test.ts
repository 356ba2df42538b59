import assert from "node:assert/strict";
import { test } from "node:test";
import { startGame } from "@trunkline/rooms/testing";
import { rooms } from "./rooms.ts";

// `npm run deploy` aborts if a test fails, so keep one that plays a whole match.
test("two players meet, and play their match to its end through a crash", async (t) => {
  const game = await startGame(t, rooms);
  const ann = game.as("ann");
  const bob = game.as("bob");

  const id = await ann.lobby().find();
  assert.equal(await bob.lobby().find(), id);
  await game.awaitPosts();

  for (const moves of [0, 2, 4]) {
    await ann.match(id).drop({ column: 0, moves });
    await bob.match(id).drop({ column: 1, moves: moves + 1 });
  }

  await game.crash();
  await ann.match(id).drop({ column: 0, moves: 6 });
  assert.equal(bob.match(id).state?.result, "ann wins");

  await bob.match(id).close();
  await game.fireAlarm("match", id);
  await game.awaitPosts();
  assert.deepEqual(ann.lobby().state?.matches, []);
});

test("only a friend with the link gets an invited seat", async (t) => {
  const game = await startGame(t, rooms);
  const id = await game.as("ann").lobby().invite();

  const stranger = game.as("eve").lobby();
  assert.deepEqual((await stranger.joined).matches, []);
  assert.notEqual(await stranger.find(), id);

  await game.as("bob").lobby().sit(id);
  await game.awaitPosts();
  assert.equal((await game.as("bob").match(id).joined).seat, 1);
});

test("a player keeps her seat under a new nickname", async (t) => {
  const game = await startGame(t, rooms);
  const ann = game.as("ann");
  const id = await ann.lobby().find();

  await ann.lobby().rename("Annie");
  await game.awaitPosts();
  const { players, seat } = await ann.match(id).joined;
  assert.equal(players[seat].name, "Annie");
});

test("a player gets an opponent in the same region, and their match opens there", async (t) => {
  const game = await startGame(t, rooms);
  const far = await game.as("ann", { region: "fra" }).lobby().find();
  const near = await game.as("bob", { region: "syd" }).lobby().find();

  assert.notEqual(near, far);
  assert.equal(await game.as("eve", { region: "syd" }).lobby().find(), near);
  await game.awaitPosts();
  assert.equal(game.posts.find(({ target }) => target === `match:${near}`)?.region, "syd");
});

test("players who find nobody in their own region play each other", async (t) => {
  const game = await startGame(t, rooms);
  const ann = game.as("ann", { region: "fra" });
  const bob = game.as("bob", { region: "syd" });
  const id = await ann.lobby().find();
  await bob.lobby().find();

  await game.fireAlarm("lobby");
  await game.awaitPosts();
  assert.equal(await bob.lobby().find(), id);
  assert.equal((await bob.match(id).joined).seat, 1);
});
