import assert from "node:assert/strict";
import { test } from "node:test";
import { startGame } from "@trunkline/rooms/testing";
import { rooms } from "./rooms.ts";

test("two players meet, and their match goes on after a crash", async (t) => {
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
});
