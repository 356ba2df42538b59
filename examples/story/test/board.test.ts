import assert from "node:assert/strict";
import type { RequestListener } from "node:http";
import { type TestContext, test } from "node:test";
import { startGame } from "@trunkline/rooms/testing";
import { mockModel } from "../mocks/model.ts";
import { rooms } from "../rooms.ts";
import { listen } from "./listen.ts";

/** Starts a game in which Ann has joined the board with 5 credits. */
async function start(t: TestContext, model: RequestListener = mockModel(0), allowFailures = false) {
  process.env.MODEL_URL = await listen(t, model);
  const game = await startGame(t, rooms, { allowFailures }), ann = game.as("ann").board();
  await ann.joined;
  await game.server.board().credit("ann", 5);
  return { game, ann };
}

test("a story costs a credit, and streams to everyone", async (t) => {
  const { game, ann } = await start(t), bob = game.as("bob").board(), words: string[] = [];
  bob.on("wrote", ({ word }) => words.push(word));
  await assert.rejects(bob.request("cats"), { code: "no-credits" });

  await ann.request("dogs");
  await game.awaitTasks();
  assert.match(words.join(""), /^Once .* dogs\. .* The end\.$/);
  assert.deepEqual(bob.state?.stories.map(({ status, text }) => [status, text]), [["done", words.join("")]]);
  assert.deepEqual([ann.state?.credits, bob.state?.credits], [4, 0]);
});

test("a crash restarts the stream with the same key, and charges once", async (t) => {
  const keys: unknown[] = [], indexes: number[] = [];
  const { game, ann } = await start(t, (request, response) => {
    if (keys.push(request.headers["idempotency-key"]) === 1) response.write('data: {"text":"First"}\n\n');
    else response.end('data: {"text":"Second"}\n\ndata: {"text":" try"}\n\ndata: [DONE]\n\n');
  });
  const streaming = new Promise((resolve) => ann.on("wrote", ({ index }) => resolve(indexes.push(index))));
  await ann.request("dogs");
  await streaming;

  await game.crash();
  await game.awaitTasks();
  assert.deepEqual([ann.state?.stories.map(({ text }) => text), ann.state?.credits], [["Second try"], 4]);
  assert.deepEqual([keys.length, new Set(keys).size], [2, 1]);
  assert.deepEqual(indexes, [0, 0, 1]);
});

test("a story is refunded once after its third failure", async (t) => {
  const { game, ann } = await start(t, mockModel(0), true);
  let attempts = 0;
  ann.on("wrote", ({ index }) => attempts += index === 0 ? 1 : 0);
  await ann.request("how to fail");
  assert.equal(ann.state?.credits, 4);

  await game.awaitTasks();
  await game.crash();
  assert.deepEqual([attempts, ann.state?.stories[0]?.status, ann.state?.credits], [3, "failed", 5]);
});

test("requests are rate-limited, and a rejected one is free", async (t) => {
  const { game, ann } = await start(t);
  for (const prompt of ["one", "two", "three"]) await ann.request(prompt);
  await assert.rejects(ann.request("four"), { code: "rate-limited" });
  assert.equal(ann.state?.credits, 2);

  await game.advance(10_000);
  await ann.request("four");
  await game.awaitTasks();
  assert.equal(ann.state?.credits, 1);
});

test("cursors reach the others, and must be on the board", async (t) => {
  const { game, ann } = await start(t), bob = game.as("bob").board(), moves: unknown[] = [];
  bob.on("moved", (move) => moves.push(move));
  await bob.joined;
  await ann.move({ x: 0.5, y: 1 });
  await assert.rejects(ann.move({ x: 2, y: 0 }), { code: "invalid-input" });
  assert.deepEqual(moves, [{ user: "ann", x: 0.5, y: 1 }]);
});

test("only a moderator removes users, and only a ban keeps them out", async (t) => {
  const { game, ann } = await start(t), mia = game.as({ user: "mia", data: { role: "moderator" } }).board();
  await assert.rejects(ann.remove({ user: "mia", ban: true }), { code: "forbidden" });

  await mia.remove({ user: "ann", ban: false });
  assert.deepEqual([ann.status, Object.keys(mia.state?.names ?? {})], ["closed", ["mia"]]);
  await game.as("ann").board().joined;

  await mia.remove({ user: "ann", ban: true });
  await game.crash();
  await assert.rejects(game.as("ann").board().joined, { code: "banned" });
});
