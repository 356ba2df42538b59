// The hook with which a room's object frees its resources.

import assert from "node:assert/strict";
import { test } from "node:test";
import { RealtimeRoom, Room, call, handlersOf } from "../../rooms/server/rooms.js";
import { until } from "../node.js";
import { loadAlone, start } from "../typed.js";

/** Returns a class, and a function that lists the IDs of its objects that have yet to be disposed. */
function tracked() {
  const open = new Set();
  class Rink extends RealtimeRoom {
    state = { goals: 0 };
    #world = { id: this.id };
    constructor() {
      super();
      open.add(this.#world);
    }
    [Symbol.dispose]() { assert.ok(open.delete(this.#world), "it was disposed twice"); }
    view() { return open.has(this.#world) ? this.state : assert.fail("a view ran after the disposal"); }
    score = call(() => ++this.state.goals);
    end = call(() => this.delete());
  }
  return { Rink, openIDs: () => [...open].map(({ id }) => id) };
}

// Each object of a room's class is disposed once.
test("a room's object is disposed after a release, a dry run and a deletion, and so are the samples", async (t) => {
  const { Rink, openIDs } = tracked(), errors = [];
  const game = await start(t, { rink: Rink }, { dryRun: ["tick"], onError: (error) => errors.push(error) });
  assert.deepEqual(openIDs(), []);

  const ann = game.as("ann").rink("1");
  await ann.score();
  assert.deepEqual([await game.dryRun("rink", "1"), openIDs()], [[], ["1"]]);

  await game.app.do("rink:1", (room) => room.release());
  assert.deepEqual([await ann.score(), openIDs()], [2, ["1"]]);

  await ann.end();
  await until(() => !openIDs().length);
  assert.deepEqual(errors, []);
});

test("an object is disposed if its room fails to load, and so are the samples of a changed class", () => {
  const { Rink, openIDs } = tracked(), saved = loadAlone(class extends Room { state = { goals: "none" }; }).save();
  assert.throws(() => loadAlone(Rink, { saved }), /does not fit its class/);
  assert.throws(() => loadAlone(class extends Rink { version = 2; migrate() { assert.fail("a bug"); } }, { saved }), /a bug/);
  assert.deepEqual(openIDs(), []);
});

test("a hook that throws stops the backend's start, or is reported if only a loaded room's does", async (t) => {
  class Careless extends RealtimeRoom {
    #world;
    [Symbol.dispose]() { this.#world.free(); }
  }
  assert.throws(() => handlersOf({ rink: Careless }), /reading 'free'/);

  class Rink extends RealtimeRoom {
    #isUsed = false;
    use = call(() => this.#isUsed = true);
    async [Symbol.dispose]() { assert.ok(!this.#isUsed, "a bug"); }
  }
  const reports = [], warnings = [], log = { info() {}, error() {}, warn: (line) => warnings.push(line) };
  const game = await start(t, { rink: Rink }, { log, onError: ({ message }, context) => reports.push([message, context.function]) });
  await game.as("ann").rink("1").use();
  await game.app.do("rink:1", (room) => room.release());
  await until(() => reports.length);
  assert.deepEqual(reports, [["a bug", "rink[Symbol.dispose]"]]);
  assert.match(warnings.join(), /rink\[Symbol\.dispose\]: it threw .*a bug/);
});

test("a copy is disposed when its dry run is abandoned, which skips the release handler", () => {
  const { Rink, openIDs } = tracked(), { rink } = handlersOf({ rink: Rink }).kinds, lifetime = new AbortController();
  rink.load({ name: "rink:1", epoch: 0n, signal: lifetime.signal, alarm: null, track: (_, action) => action(), storeWhen() {}, skipCommitWhen() {} });
  assert.deepEqual(openIDs(), ["1"]);
  lifetime.abort();
  assert.deepEqual(openIDs(), []);
});
