import assert from "node:assert/strict";
import { test } from "node:test";
import { RealtimeRoom, Room, call, handlersOf, refuse, task } from "../../rooms/server/rooms.js";
import { start, when } from "../typed.js";

class Bag extends Room {
  state = { coins: 1 };
  view() {
    return this.state;
  }
  get secret() {
    throw new Error("a getter has run");
  }
  earn = call(() => void this.state.coins++);
  wait = call(() => this.later.start("text", { delay: 3_600_000 }));
  fail = call(() => assert.fail("a bug"));
  later = task({ done() {} });
  credit(coins) {
    return coins > 0 ? this.state.coins += coins : refuse("negative");
  }
}

async function inspect(game, body, { room = "bag:ann", user } = {}) {
  const response = await game.app.request(room, "/inspect", { ...body && { method: "POST", body: JSON.stringify(body) }, user });
  return { status: response.status, ...user ? {} : await response.json() };
}

test("inspection needs the option and the app's secret", async (t) => {
  const off = await start(t, { bag: Bag }), on = await start(t, { bag: Bag }, { inspect: true });
  for (const game of [off, on]) await game.as("ann").bag("ann").earn();
  for (const body of [undefined, { op: "delete" }, { op: "call", method: "credit", args: [1], key: "k" }]) {
    assert.equal((await inspect(off, body)).error, "disabled");
    assert.equal((await inspect(on, body, { user: "ann" })).status, 403);
  }
  assert.throws(() => handlersOf({}, { inspect: "false" }), /invalid inspect/);
});

test("the inspector shows the state, tasks and recent errors, and creates no room", async (t) => {
  const game = await start(t, { bag: Bag }, { inspect: true, allowFailures: true }), ann = game.as("ann").bag("ann"), id = await ann.wait();
  await assert.rejects(ann.fail());
  const { revision, tasks, errors, ...rest } = await inspect(game);
  assert.deepEqual(rest, {
    status: 200, inspector: 1, name: "bag:ann", kind: "bag", version: 1, phase: "present", state: { coins: 1 }, online: ["ann"], alarmAt: null,
    calls: ["earn", "wait", "fail"], methods: ["credit"],
  });
  assert.deepEqual(tasks, [{ id, name: "later", input: "text", status: "scheduled", at: tasks[0].at, attempts: 0 }]);
  assert.deepEqual(errors, [{ at: errors[0].at, function: "bag.fail", user: "ann", message: "a bug" }]);

  assert.equal((await inspect(game, { op: "cancel", task: id })).revision, revision);
  assert.equal((await inspect(game, { op: "cancel", task: id })).status, 404);
  for (const body of [undefined, { op: "delete" }]) assert.equal((await inspect(game, body, { room: "bag:typo" })).error, "not-found");
  assert.equal(await game.stored("bag:typo"), undefined);
});

test("an edit reaches the players and the store, unless the room has changed meanwhile", async (t) => {
  const game = await start(t, { bag: Bag }, { inspect: true }), ann = game.as("ann").bag("ann");
  await ann.joined;
  const { revision: stale } = await inspect(game);
  await ann.earn();
  for (const op of ["edit", "delete"]) assert.equal((await inspect(game, { op, revision: stale, state: { coins: 50 } })).error, "conflict");

  const { revision } = await inspect(game);
  const invalid = [{ state: {} }, { revision, state: 5 }, { revision, state: [] }, { revision, state: JSON.parse('{"__proto__":1}') }, { op: "rename" }];
  for (const body of invalid) assert.equal((await inspect(game, { op: "edit", ...body })).error, "invalid");
  await game.crash();
  assert.equal((await inspect(game, { op: "edit", revision, state: { coins: 50 } })).status, 200);
  assert.deepEqual((await game.stored("bag:ann")).state, { coins: 50 });
  await when(ann, ({ state }) => state.coins === 50);

  assert.equal((await inspect(game, { op: "delete" })).status, 200);
  await when(ann, ({ error }) => error?.code === "deleted");
});

test("an edit reloads a real-time room, whose private fields may refer to the replaced entities", async (t) => {
  class Pitch extends RealtimeRoom {
    state = { ball: { x: 0 } };
    #ball;
    tick() { (this.#ball ??= this.state.ball).x++; }
    view() { return this.state; }
  }
  const game = await start(t, { bag: Pitch }, { inspect: true }), ann = game.as("ann").bag("ann");
  await ann.joined;
  await game.tick("bag", "ann");
  const { revision } = await inspect(game);
  assert.equal((await inspect(game, { op: "edit", revision, state: { ball: { x: 50 } } })).status, 200);
  await game.do("bag", "ann", () => {});
  await game.tick("bag", "ann", 2);
  assert.equal(await game.do("bag", "ann", ({ state }) => state.ball.x), 52);
  await when(ann, ({ state }) => state.ball.x === 52);
});

test("the inspector calls a method once for each key, and a typo is not the room's failure", async (t) => {
  const game = await start(t, { bag: Bag }, { inspect: true }), use = (method, coins, key) => inspect(game, { op: "call", method, args: [coins], key });
  assert.deepEqual([(await use("credit", 2, "a")).value, (await use("credit", 2, "a")).value, (await use("credit", -1, "b")).refused], [3, 3, "negative"]);
  assert.deepEqual(await use("earn", 1, "c"), { status: 404, inspector: 1, error: "unknown-method", message: "the room has no such method; it has credit" });
  assert.equal((await use("credit", 1)).error, "invalid");
});

test("the inspector omits a state that a node would not relay, and can still repair the room", async (t) => {
  class Large extends Bag {
    view() {}
    fill(size) {
      this.state.text = "é".repeat(size);
    }
  }
  const game = await start(t, { bag: Large }, { inspect: true });
  await game.server.bag("ann").fill(4 << 20);
  const { state, methods, revision } = await inspect(game);
  assert.deepEqual([state, methods], [null, ["credit", "fill"]]);
  assert.match((await inspect(game, { op: "edit", revision, state: { coins: 500 } })).message, /too large to edit/);
  await inspect(game, { op: "call", method: "fill", args: [1], key: "k" });
  assert.deepEqual((await inspect(game)).state, { coins: 1, text: "é" });
});
