// What the clients of an optimistic room get before a commit, and how they recover when it is lost.

import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { Room, call, event, refuse } from "../../rooms/server/rooms.js";
import { until } from "../node.js";
import { gatedBucket, start, when } from "../typed.js";

let relayedCounts = 0;

class Table extends Room {
  static optimistic = true;
  state = { moves: [], isBroken: false };
  moved = event();
  view() {
    if (this.state.isBroken) throw new Error("a broken view");
    return this.state.moves;
  }
  move = call(z.string(), (move) => {
    this.moved.send(move);
    return this.state.moves.push(move);
  });
  draw = call(() => {
    const card = crypto.randomUUID();
    this.state.moves.push(card);
    return card;
  });
  cheat = call(() => {
    this.state.moves.push("cheat");
    this.moved.send("cheat");
    return refuse("no");
  });
  report = call(() => {
    this.state.moves.push("report");
    this.post(Log).add("report");
  });
  setBroken = call(z.boolean(), (isBroken) => void (this.state.isBroken = isBroken));
  end = call(() => {
    this.state.moves.push("end");
    this.delete();
    return "ended";
  });
  count() { return this.state.moves.length; }
  countVia(id) { return this.ask(Table, id).count().finally(() => relayedCounts++); }
  countOwn = call(() => this.ask(Table, "other").countVia(this.id));
  tick() { this.state.moves.push("tick"); }
  alarm() { this.state.moves.push("alarm"); }
}

class Log extends Room {
  state = { lines: [] };
  view() { return this.state.lines; }
  add(line) { this.state.lines.push(line); }
}

/** Starts a game in which Ann and Bob are at a stored table. The store holds only that table's commits. */
async function seat(t, Class = Table, options = {}) {
  const store = gatedBucket('"online":["ann","bob"');
  const game = await start(t, { table: Class, log: Log }, { store, pauseAfter: 60_000, ...options });
  const ann = game.as("ann").table();
  await ann.joined;
  const bob = game.as("bob").table();
  await bob.joined;
  await game.do("table", "", () => {}); // waits for the commit of the joins
  return { store, game, ann, bob };
}

/** Returns a promise whose field `isSettled` follows it. */
function watch(promise) {
  const settle = () => promise.isSettled = true;
  promise.isSettled = false;
  promise.then(settle, settle);
  return promise;
}

/** Joins as a client without the SDK, so that a test sees each message. */
async function joinRaw(game, user) {
  const player = await game.app.join("table", user), messages = [];
  player.on("message", (message) => messages.push(JSON.parse(String(message))));
  return { messages, send: (message) => player.post(JSON.stringify({ page: "p", settled: 0, ...message })) };
}

const shows = (table, length) => when(table, ({ state }) => state?.length === length);

test("views and events precede the commit, and results and refusals follow it", async (t) => {
  const { store, game, ann } = await seat(t), eve = await joinRaw(game, "eve"), heard = [];
  ann.on("moved", (move) => heard.push(move));
  eve.send({ n: 1 });
  await until(() => eve.messages.shift());

  store.hold();
  eve.send({ n: 2, call: "cheat" });
  eve.send({ n: 3, call: "move", input: "a" });
  await until(() => eve.messages.length && heard.length);
  assert.deepEqual([ann.state, heard, eve.messages.map(Object.keys)], [["a"], ["a"], [["patches", "events"]]]);
  assert.deepEqual((await game.stored("table")).state.moves, []);

  store.open();
  await until(() => eve.messages.at(-1).replies?.at(-1).n === 3);
  assert.deepEqual(eve.messages.slice(1).flatMap(({ replies }) => replies), [{ n: 2, refused: "no" }, { n: 3, value: 1 }]);
  assert.deepEqual([heard, eve.messages.filter(({ patches, events }) => patches || events).length], [["a"], 1]);
});

for (const value of [false, "yes", 1, { enabled: true }, () => true]) {
  test(`a class whose static optimistic is the ${typeof value} ${value} shows only committed state`, async (t) => {
    const { store, game, ann, bob } = await seat(t, class extends Table { static optimistic = value; });
    const held = store.hold(), moved = ann.move("a");
    await held;
    await game.as("joe").log().joined;
    assert.deepEqual([ann.state, bob.state], [[], []]);
    store.open();
    assert.deepEqual([await moved, bob.state], [1, ["a"]]);
  });
}

for (const afterWrite of [false, true]) {
  test(`after a crash ${afterWrite ? "after" : "before"} the write, the result and all views match the store`, async (t) => {
    const { store, game, ann, bob } = await seat(t), held = store.hold({ afterWrite }), drawn = watch(ann.draw());
    await Promise.all([held, shows(bob, 1)]);
    const [early] = bob.state, joe = game.as("joe").table();
    assert.deepEqual([await joe.joined, drawn.isSettled], [[early], false]);

    store.forget();
    await game.crash();
    const card = await drawn;
    assert.equal(card === early, afterWrite);
    assert.deepEqual([ann.state, bob.state, joe.state, (await game.stored("table")).state.moves], Array(4).fill([card]));
  });
}

test("a crash takes back a tick that no client resends", async (t) => {
  const store = gatedBucket('"moves":["tick"'), { game, bob } = await seat(t, Table, { store }), held = store.hold();
  const ticked = game.tick("table").catch(() => {});
  await Promise.all([held, shows(bob, 1)]);
  store.forget();
  await Promise.all([game.crash(), ticked]);
  assert.deepEqual(bob.state, []);
});

test("a crash takes back an alarm's effect, and the alarm runs again", async (t) => {
  const store = gatedBucket('"moves":["alarm"'), { game, bob } = await seat(t, Table, { store }), held = store.hold();
  const set = game.do("table", "", (table) => table.alarmAt = Date.now());
  await Promise.all([held, shows(bob, 1)]);
  store.forget();
  await Promise.all([shows(bob, 0), game.crash(), set]);
  await shows(bob, 1);
  await until(async () => (await game.stored("table")).state.moves.length);
  assert.deepEqual([bob.state, (await game.stored("table")).state.moves], [["alarm"], ["alarm"]]);
});

test("a sync waits for the commit of its replies, and a later one does not overtake it", async (t) => {
  const { store, game, bob } = await seat(t), eve = await joinRaw(game, "eve");
  store.hold();
  eve.send({ n: 1, call: "move", input: "a" });
  eve.send({ n: 2 });
  eve.send({ n: 3, settled: 2 });
  eve.send({ n: 4, settled: 2, call: "move", input: "b" });
  await until(() => bob.state.length === 2 && eve.messages.flatMap(({ events }) => events ?? []).length === 2);
  assert.deepEqual([...new Set(eve.messages.flatMap(Object.keys))], ["events"]);

  store.open();
  await until(() => eve.messages.some(({ replies }) => replies?.some(({ n }) => n === 4)));
  const { sync, view } = eve.messages.findLast((message) => message.sync);
  assert.deepEqual([sync, view], [3, ["a", "b"]]);
});

test("a new room sends neither its life nor a view before its first commit", async (t) => {
  const store = gatedBucket('"moves"'), game = await start(t, { table: Table, log: Log }, { store, pauseAfter: 60_000 });
  const held = store.hold(), ann = game.as("ann").table(), moved = ann.move("a");
  await held;
  await game.as("joe").log().joined;
  assert.equal(ann.status, "connecting");
  store.forget();
  await game.crash();
  assert.equal(await moved, 1); // a life that the crash had lost would have closed the client as "deleted"
});

test("a creation is shown after its commit, and clients that joined meanwhile need no further commit", async (t) => {
  class Match extends Table {
    create() {}
  }
  class Lobby extends Room {
    find = call(() => this.post(Match).create());
  }
  const store = gatedBucket('"moves"'), game = await start(t, { match: Match, lobby: Lobby }, { store, pauseAfter: 60_000 });
  const held = store.hold();
  await game.as("ann").lobby().find();
  await held;
  const matches = ["ann", "bob"].map((user) => game.as(user).match());
  await game.as("joe").lobby().joined;
  assert.deepEqual(matches.map(({ state }) => state), [undefined, undefined]);

  store.open();
  store.hold();
  assert.deepEqual(await Promise.all(matches.map(({ joined }) => joined)), [[], []]);
  assert.deepEqual((await game.stored("match")).online, []);
  store.open();
});

test("a deletion closes clients only after its commit, and after its reply", async (t) => {
  const { store, game, ann, bob } = await seat(t);
  store.hold();
  const ended = watch(ann.end());
  await Promise.all([shows(ann, 1), shows(bob, 1)]);
  assert.deepEqual([ann.status, bob.status, ended.isSettled], ["connected", "connected", false]);
  store.forget();
  await game.crash();
  assert.equal(await ended, "ended");
  await when(bob, ({ status }) => status === "closed");
  assert.deepEqual([bob.error.code, bob.state], ["deleted", ["end"]]);
});

test("posts and answers to asks expose only committed state", async (t) => {
  const { store, game, ann, bob } = await seat(t), log = game.as("joe").log();
  await log.joined;
  const held = store.hold(), reported = ann.report();
  await Promise.all([held, shows(bob, 1)]);
  const counted = bob.countOwn(), asked = watch(game.app.request("table", '?ask=["count"]'));
  await until(() => relayedCounts);
  await game.as("eve").log().joined;
  assert.deepEqual(log.state, []);

  store.open();
  await Promise.all([reported, asked, shows(log, 1)]);
  assert.equal(await counted, 0); // the table was blocked in its own ask, and so answered from the store's state
});

test("an ask of a room that is ahead waits for the commit", async (t) => {
  const { store, game, ann, bob } = await seat(t), held = store.hold(), moved = ann.move("a");
  await Promise.all([held, shows(bob, 1)]);
  const asked = watch(game.app.request("table", '?ask=["count"]'));
  await game.as("joe").log().joined;
  assert.equal(asked.isSettled, false);
  store.open();
  assert.deepEqual([await (await asked).json(), await moved], [{ value: 1 }, 1]);
});

test("a view that throws ahead of the store holds the replies until it works again", async (t) => {
  const { store, game, ann, bob } = await seat(t, Table, { allowFailures: true });
  store.hold();
  const calls = Promise.all([ann.setBroken(true), ann.move("a")]);
  await when(bob, ({ waiting }) => waiting === "view-failed");
  store.open();
  await until(async () => (await game.stored("table")).state.moves.length);
  assert.deepEqual([ann.waiting, ann.state], ["view-failed", []]);

  await bob.setBroken(false);
  assert.deepEqual([await calls, ann.state, ann.waiting], [[undefined, 1], ["a"], undefined]);
});

test("a failed commit takes nothing back, and the call resolves after the retry", async (t) => {
  const bucket = gatedBucket();
  let failures = 0;
  const store = { ...bucket, create: (folder, name, data) => data.includes('"moves":["') && !failures++ ? Promise.reject(new Error("down")) : bucket.create(folder, name, data) };
  const { game, ann, bob } = await seat(t, Table, { store, log: { info() {}, warn() {}, error() {} } }), drawn = watch(ann.draw());
  await until(() => failures && bob.state.length);
  const [early] = bob.state;
  assert.equal(drawn.isSettled, failures > 1);
  assert.deepEqual([await drawn, (await game.stored("table")).state.moves], [early, [early]]);
});
