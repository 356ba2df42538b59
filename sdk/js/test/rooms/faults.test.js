// How clients, error trackers and other rooms fare when a typed room's code is broken or blocked.

import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { Room, call, event, refuse } from "../../rooms/server/rooms.js";
import { until } from "../node.js";
import { gatedBucket, start, when } from "../typed.js";

class Table extends Room {
  state = { games: { ann: 1, bob: 1 } };
  said = event();
  view() {
    return { share: 1 / this.state.games[this.user] };
  }
  set = call(z.record(z.string(), z.number()), (games) => void Object.assign(this.state.games, games));
  hang = call(() => {
    this.state.games.ann = 4;
    return new Promise(() => {});
  });
  fail = call(() => {
    throw new RangeError("secret");
  });
  deny = call(() => refuse("no"));
  whisper = call(z.any(), (user) => this.said.sendTo(user, "psst"));
  say = call(z.any(), (user) => this.said.send("hello", user));
  shout = call(() => this.said.send("hey"));
}

// A client learns that its view throws, but never gets the error's text.
test("a client waits with view-failed until its view works again, and other users continue", async (t) => {
  const game = await start(t, { table: Table }, { allowFailures: true }), [ann, bob] = ["ann", "bob"].map((user) => game.as(user).table());
  await Promise.all([ann.joined, bob.joined]);
  const breaking = bob.set({ bob: 0 }), joe = game.as("joe").table(), eve = await game.app.join("table", "eve");
  await Promise.all([bob, joe].map((table) => when(table, ({ waiting }) => waiting === "view-failed")));
  await eve.send('{"page":"p","n":1,"settled":0}');
  assert.equal(String(await eve.next()), '{"viewFailed":true}');
  assert.deepEqual([ann.waiting, bob.status, bob.state, joe.status], [undefined, "connected", { share: 1 }, "connecting"]);

  await ann.set({ bob: 1, joe: 2 });
  await Promise.all([breaking, joe.joined]);
  assert.deepEqual([bob.waiting, joe.waiting, joe.state], [undefined, undefined, { share: 0.5 }]);
});

test("a release that fixes the view ends the wait", async (t) => {
  const game = await start(t, { table: Table }, { allowFailures: true }), joe = game.as("joe").table();
  await when(joe, ({ waiting }) => waiting === "view-failed");
  await game.crash({ table: class extends Table { view() { return "fixed"; } } });
  assert.equal(await joe.joined, "fixed");
  await when(joe, ({ waiting }) => !waiting);
});

test("a call that times out fails, and the room continues unchanged", async (t) => {
  const table = (await start(t, { table: Table }, { allowFailures: true, functionTimeout: 20 })).as("ann").table();
  await Promise.all([assert.rejects(table.hang(), { outcome: "failed", message: /^hang timed out/ }), table.set({})]);
  assert.deepEqual(table.state, { share: 1 });
});

test("onError gets each exception with its room, function and user, and cannot harm the room", async (t) => {
  const reports = [], onError = (error, context) => {
    reports.push([error.name, ...Object.values(context)].join(" "));
    if (reports.length === 1) throw new Error("the tracker is down");
    return new Promise(() => {});
  };
  const log = { info() {}, warn() {}, error() {} };
  const game = await start(t, { table: Table }, { allowFailures: true, functionTimeout: 20, onError, log }), table = game.as("ann").table("1");
  for (const name of ["fail", "deny", "hang"]) await assert.rejects(table[name]());
  assert.deepEqual(reports, ["RangeError table:1 table.fail ann", "TimeoutError table:1 table.hang ann"]);

  const joe = game.as("joe").table("1");
  await until(() => reports.includes("TypeError table:1 table.view joe"));
  await Promise.all([table.close(), joe.close()]);
  await game.crash({ table: class extends Table { version = 2; migrate(saved) { return saved.no.such; } } });
  await assert.rejects(game.as("ann").table("1").joined);
  assert.ok(reports.includes("TypeError table:1 table.migrate "), String(reports));
});

test("an event for one user is never broadcast", async (t) => {
  const heard = [];
  const game = await start(t, { table: Table }, { allowFailures: true }), [ann, bob] = ["ann", "bob"].map((user) => game.as(user).table());
  bob.on("said", (text) => heard.push(text));
  await bob.joined;
  for (const user of [undefined, null, "", 1]) {
    await assert.rejects(ann.whisper(user), { outcome: "failed" });
    assert.match(game.failures.pop().message, /missing recipient/);
  }
  for (const user of [undefined, "bob"]) {
    await assert.rejects(ann.say(user), { outcome: "failed" });
    assert.match(game.failures.pop().message, /use sendTo\(user, data\)/);
  }
  await Promise.all([ann.whisper("ann"), ann.whisper("offline"), ann.whisper("bob"), ann.shout()]);
  await until(() => heard.includes("hey"));
  assert.deepEqual(heard, ["psst", "hey"]);
});

test("a client's path through a number reaches no prototype, however it is spelled", async (t) => {
  class Sheet extends Room {
    state = { count: 1 };
    put = call(z.array(z.string()), ([a, b, c]) => void (this.state[a][b][c] = 1));
  }
  const game = await start(t, { sheet: Sheet }, { allowFailures: true }), eve = await game.app.join("sheet", "eve");
  for (const key of ["__proto__", "\\u005f_proto__"]) {
    await eve.send(`{"page":"p","n":1,"settled":0,"call":"put","input":["count","${key}","toFixed"]}`);
    assert.match(game.failures.pop().message, /Number\.prototype\.toFixed/);
    assert.equal((1).toFixed(1), "1.0");
  }
  await assert.rejects(game.as("ann").sheet().put(["count", "hasOwnProperty", "call"]), { outcome: "failed" });
  assert.equal({}.hasOwnProperty.call, Function.prototype.call);
});

/** Returns a function whose promise resolves once it has been called `count` times. */
function barrier(count) {
  let open;
  const opened = new Promise((resolve) => open = resolve);
  return () => (--count || open(), opened);
}

let meet;
class Bag extends Room {
  state = { gold: 1 };
  earn = call(() => ++this.state.gold);
  visit = call(z.array(z.string()), async ([id, method, ...args]) => {
    this.state.gold += 100;
    await meet();
    return this.ask(Bag, id)[method](...args);
  });
  gold() { return this.state.gold; }
  goldOf(id) { return this.ask(Bag, id).gold(); }
  bounce(id) { return this.ask(Bag, id).bounce(this.id); }
  async pause() { await meet(); }
}

// Rooms that ask each other do not deadlock, and no ask sees an unfinished function's changes.
test("rooms that ask each other in a circle all get answers", async (t) => {
  const ann = (await start(t, { bag: Bag })).as("ann");
  for (const ids of [["a", "b"], ["c", "d", "e"]]) {
    meet = barrier(ids.length);
    const answers = await Promise.all(ids.map((id, i) => ann.bag(id).visit([ids.at(i - 1), "gold"])));
    assert.ok(answers.includes(1) && answers.every((gold) => gold === 1 || gold === 101), String(answers));
  }
});

test("a room that is blocked in an ask answers from its committed state", async (t) => {
  const store = gatedBucket(), game = await start(t, { bag: Bag }, { store, pauseAfter: 60_000 }), bag = game.as("ann").bag("a");
  await Promise.all([bag.earn(), game.do("bag", "b", () => {})]);
  const held = store.hold(), earned = bag.earn();
  await held;
  let calls = 0, resume;
  meet = () => ++calls === 2 && new Promise((resolve) => resume = resolve);
  const visited = bag.visit(["b", "pause"]);
  await until(() => resume);
  assert.deepEqual(await (await game.app.request("bag:a", '?ask=["gold"]')).json(), { value: 2 });
  store.open();
  resume();
  await Promise.all([earned, visited]);
  assert.equal(await bag.visit(["b", "goldOf", "a"]), 103);
});

test("an ask waits for a function that is not blocked in an ask", async (t) => {
  let resume;
  class Slow extends Bag {
    work = call(() => new Promise((resolve) => resume = resolve).then(() => ++this.state.gold));
  }
  const game = await start(t, { bag: Slow }), worked = game.as("ann").bag("a").work();
  await until(() => resume);
  const asked = game.app.request("bag:a", '?ask=["gold"]');
  await game.do("bag", "b", () => resume());
  assert.deepEqual([await (await asked).json(), await worked], [{ value: 2 }, 2]);
});

test("asked methods that keep asking each other fail", async (t) => {
  const game = await start(t, { bag: Bag }, { allowFailures: true });
  meet = () => {};
  await assert.rejects(game.as("ann").bag("a").visit(["b", "bounce", "a"]), { outcome: "failed" });
  assert.match(game.failures.join(), /keep asking each other/);
});

test("an ask waits for a create that is blocked in an unrelated ask", async (t) => {
  class Club extends Room {
    create = call(() => this.ask(Bag, "b").pause());
    name() { return "chess"; }
  }
  let resume;
  meet = () => new Promise((resolve) => resume = resolve);
  const game = await start(t, { bag: Bag, club: Club }), created = game.as("ann").club("1").create();
  await until(() => resume);
  const asked = game.app.request("club:1", '?ask=["name"]');
  await game.do("bag", "c", () => resume());
  assert.deepEqual([await (await asked).json(), await created], [{ value: "chess" }, undefined]);
});
