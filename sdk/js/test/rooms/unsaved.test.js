import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { memoryBucket } from "../../backend/testing/backend.js";
import { Room, call, event, handlersOf, refuse, task } from "../../rooms/server/rooms.js";
import { until } from "../node.js";
import { gatedBucket, start } from "../typed.js";

const unsaved = true;

class Board extends Room {
  state = { strokes: [] };
  moved = event();
  view() {
    return this.state.strokes.length;
  }
  draw = call(z.string(), (stroke) => {
    this.state.strokes.push(stroke);
    this.moved.send("drawn");
  });
  move = call(z.number(), (x) => this.moved.send(x), { unsaved });
  count = call(() => {
    this.moved.send(`count ${this.state.strokes.length}`);
    return this.state.strokes.length;
  }, { unsaved });
  tabs = call(() => this.sessions.length, { unsaved });
  large = call(() => "x".repeat(30_000), { unsaved });
  misuse = call(z.string(), (how) => {
    this.moved.send("misused");
    if (how === "refuse") return refuse("no");
    ({ state: () => this.state.strokes.push(""), post: () => this.post("x", "y"), alarm: () => this.alarmAt = null, task: () => this.timer.start(), delete: () => this.delete() })[how]();
  }, { unsaved });
  timer = task({ done() {} });
}

async function enter(game, user) {
  const board = game.as(user).board(), events = [];
  board.on("moved", (data) => events.push(data));
  await board.joined;
  return [board, events];
}

test("a thousand unsaved calls cause no write, and neither does their confirmation", async (t) => {
  const bucket = memoryBucket(), written = [];
  const store = { ...bucket, create: (folder, name, data) => (data.includes("typedRoom") && written.push(name), bucket.create(folder, name, data)) };
  const game = await start(t, { board: Board }, { store }), [ann] = await enter(game, "ann"), [, seen] = await enter(game, "bob");
  await ann.draw("line");
  await game.app.do("board", () => {});
  written.length = 0;

  const numbers = Array.from({ length: 1000 }, (_, i) => i);
  await Promise.all(numbers.map((x) => ann.move(x)));
  assert.deepEqual([await ann.count(), await ann.tabs()], [1, 2]);
  await assert.rejects(ann.move("left"), { code: "invalid-input" });
  assert.deepEqual(new Set((await Promise.all(numbers.slice(0, 60).map(() => ann.large()))).map(({ length }) => length)), new Set([30_000]));
  assert.deepEqual(seen, ["drawn", ...numbers, "count 1"]);
  assert.equal(await game.app.do("board", () => written.length), 0); // a pending commit would have begun before this request
});

test("an unsaved call can only read and send events, and sends none if it fails", async (t) => {
  const game = await start(t, { board: Board }, { allowFailures: true }), [ann, seen] = await enter(game, "ann");
  await assert.rejects(ann.misuse("refuse"), { code: "no" });
  for (const how of ["state", "post", "alarm", "task", "delete"]) await assert.rejects(ann.misuse(how), { outcome: "failed" });
  assert.deepEqual([seen, game.failures.filter(({ message }) => /in an unsaved call$/.test(message)).length], [[], 5]);

  class Made extends Room {
    create = call(() => {}, { unsaved });
  }
  assert.throws(() => handlersOf({ made: Made }), /create cannot be unsaved/);
  assert.throws(() => call(() => {}, { saved: false }), /unknown option "saved"/);
});

for (const optimistic of [false, true]) {
  test(`during a slow commit, cursors flow, and reads ${optimistic ? "of an optimistic room send their events" : "reveal nothing"}`, async (t) => {
    class Kind extends Board {
      static optimistic = optimistic;
    }
    const store = gatedBucket(), game = await start(t, { board: Kind }, { store });
    const [ann] = await enter(game, "ann"), [bob] = await enter(game, "bob"), [joe, seen] = await enter(game, "joe");
    await joe.draw("first");
    seen.length = 0;

    const held = store.hold(), drawn = ann.draw("second"), own = ann.move(1);
    await held;
    const counted = bob.count(), moved = joe.move(2);
    await until(() => seen.includes(2) && (!optimistic || seen.includes("count 2")));
    assert.deepEqual(seen.toSorted(), optimistic ? [1, 2, "count 2", "drawn"] : [2]);
    store.open();
    assert.deepEqual(await Promise.all([drawn, own, counted, moved]), [undefined, undefined, 2, undefined]);
    assert.deepEqual(seen.filter((event) => event === "drawn" || event === 1), ["drawn", 1]);
  });
}

test("unsaved calls that a crash interrupts get their replies from the next backend", async (t) => {
  const store = gatedBucket(), game = await start(t, { board: Board }, { store }), [ann] = await enter(game, "ann");
  const held = store.hold(), calls = Promise.all([ann.draw("line"), ann.count(), ann.move(1)]);
  await held;
  store.forget();
  await game.crash();
  assert.deepEqual(await calls, [undefined, 1, undefined]);
});
