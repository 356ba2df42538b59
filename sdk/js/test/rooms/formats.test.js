// The golden typed rooms of formats 2 and 3. test/formats/README.md describes them.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { fetchRoom } from "../../backend/backend.js";
import { appOf } from "../../backend/secret.js";
import { AlreadyAppliedError } from "../../rooms/server/server-client.js";
import { RealtimeRoom, Room, handlersOf, seats, task } from "../../rooms/server/rooms.js";
import { start } from "../typed.js";

const golden = JSON.parse(readFileSync(new URL("../../../../test/formats/testdata/typed-format-2.json", import.meta.url), "utf8"));
const FIRST_DUE = 5_000_000_001_000;

class Bag extends Room {
  state = { coins: 0, ended: [] };
  view() { return { ...this.state, alarmAt: this.alarmAt }; }
  credit(coins) { return this.state.coins += coins; }
  alarm() { this.state.ended.push("alarm"); }
  timer = task({ done: (input) => void this.state.ended.push(input) });
  job = task({
    work: (_, { id, attempt }) => `attempt ${attempt} of task ${id.at(-1)}`,
    done: (result, input) => void this.state.ended.push(`${input}: ${result}`),
    failed: ({ code }, input) => void this.state.ended.push(`${input}: ${code}`),
  });
}

/** Returns a game whose store has the golden room. */
async function restore(t) {
  const game = await start(t, { bag: { save: () => JSON.stringify(golden), alarm() {} } });
  await game.app.do("bag:a", (room) => (room.setAlarm(FIRST_DUE), room.release()));
  await game.crash({ bag: Bag });
  return game;
}

/** Returns a golden room's bytes with the shape that it lacks. */
const withShape = (saved, shape) => saved.replace(',"online":', `,"shape":${JSON.stringify(shape)},"online":`);

test("the golden room is saved again with the same bytes and its shape", () => {
  const { bag } = handlersOf({ bag: Bag }).kinds, saved = JSON.stringify(golden);
  const copy = { name: "bag:a", epoch: 0n, saved: Buffer.from(saved), alarm: FIRST_DUE, signal: new AbortController().signal, track: (_, action) => action(), skipCommitWhen() {} };
  bag.load(copy);
  assert.equal(bag.save(copy), withShape(saved, { coins: "number", ended: "list" }));
});

test("each task of the golden room ends once, and the room keeps its alarm", async (t) => {
  const game = await restore(t);
  await game.tasks("bag", "a"); // loads the room
  await game.advance(FIRST_DUE + 10_000 - Date.now());
  await game.awaitTasks();

  const bag = game.as("ann").bag("a");
  await bag.joined;
  assert.deepEqual([bag.state.coins, bag.state.alarmAt, await game.tasks("bag", "a")], [106, golden.alarmAt, []]);
  assert.deepEqual(bag.state.ended.toSorted(), [
    "blocked failure: declined",
    "blocked result: stored result",
    "queued: attempt 1 of task 2",
    "retrying: attempt 3 of task 4",
    "running: attempt 2 of task 1",
    "scheduled: attempt 1 of task 3",
    "timer",
  ]);
});

test("the golden room's receipts answer repeated calls", async (t) => {
  const game = await restore(t), credit = (key, coins) => game.server.bag("a", { key }).credit(coins);
  assert.equal(await credit("paid", 100), 100);
  await assert.rejects(credit("paid", 99), /already used with other arguments/);
  await assert.rejects(credit("declined", -1), { code: "negative", message: "credit a positive amount" });
  await assert.rejects(credit("large", 1), AlreadyAppliedError);

  const { url, secret } = game.app.access;
  async function retry(n) {
    const body = JSON.stringify({ method: "credit", args: [5], client: "shop-1", n, settled: 0, within: 1000 });
    return (await fetchRoom({ url, secret, app: appOf(secret) }, "bag:a", "/call", { method: "POST", body })).json();
  }
  assert.deepEqual([await retry(1), await retry(2)], [{ serverCall: 1, applied: true }, { serverCall: 1, value: 106 }]);
  assert.equal(await credit("new", 1), 107);
});

test("the golden room of format 3 is saved again with the same bytes, and admits only its players", async (t) => {
  const saved = JSON.stringify(JSON.parse(readFileSync(new URL("../../../../test/formats/testdata/typed-format-3.json", import.meta.url), "utf8")));
  class Arena extends RealtimeRoom {
    seats = seats(4);
    state = { ticks: 0, ships: {} };
    view() { return this.state; }
  }
  const { arena } = handlersOf({ arena: Arena }).kinds;
  const copy = { name: "arena:a", epoch: 0n, saved: Buffer.from(saved), signal: new AbortController().signal, track: (_, action) => action(), skipCommitWhen() {} };
  arena.load(copy);
  assert.equal(arena.save(copy), withShape(saved, { ticks: "number", ships: {} }));

  const game = await start(t, { arena: { save: () => saved } });
  await game.app.do("arena:a", (room) => room.release());
  await game.crash({ arena: Arena });
  await game.as("ann").arena("a").joined;
  await assert.rejects(game.as("cat").arena("a").joined, { code: "closed" });
  assert.deepEqual(await game.as("bob").arena("a").joined, JSON.parse(saved).state);
});
