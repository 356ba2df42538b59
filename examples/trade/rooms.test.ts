import assert from "node:assert/strict";
import { test } from "node:test";
import { startGame } from "@trunkline/rooms/testing";
import { rooms } from "./rooms.ts";

test("a trade survives a crash at each step, and decides who may join the guild", async (t) => {
  const game = await startGame(t, rooms);
  const ann = game.as("ann");
  const bob = game.as("bob");

  const id = await ann.bag("ann").offer({ to: "bob", give: "sword", want: "shield" });
  await game.crash();
  await game.awaitPosts();

  await bob.bag("bob").answer({ id, yes: true });
  await game.crash();
  await game.awaitPosts();

  assert.deepEqual([ann.bag("ann").state?.items, bob.bag("bob").state?.items], [["shield", "shield"], ["sword", "sword"]]);
  assert.deepEqual(await bob.guild().joined, { members: ["bob"] });
  await assert.rejects(ann.guild().joined, { code: "need-a-sword" });
  await assert.rejects(ann.bag("bob").joined, { code: "not-your-bag" });
});
