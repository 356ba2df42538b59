import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import * as v from "valibot";
import { z } from "zod";
import { Room, call, copy, event, refuse } from "../../rooms/server/rooms.js";
import { gatedBucket, start, when } from "../typed.js";

const cycle = {};
cycle.self = cycle;

class Table extends Room {
  state = { count: 0, hands: {}, notes: [] };
  said = event();
  view() {
    return { count: this.state.count, hand: this.state.hands[this.user], alarmAt: this.alarmAt };
  }
  add = call(z.number(), (amount) => this.state.count += amount);
  roll = call(() => this.state.count = Math.random());
  deal = call(v.object({ to: v.string(), card: v.string() }), ({ to, card }) => void (this.state.hands[to] = card));
  note = call(z.any(), (note) => void this.state.notes.push(note));
  echo = call(z.any(), (input) => input);
  say = call(z.object({ text: z.string(), to: z.string().optional() }), ({ text, to }) => to ? this.said.sendTo(to, text) : this.said.send(text));
  /** Changes all that a function can change, and then ends as it is told. */
  changeAll = call(z.string(), (end) => {
    this.state.count = -1;
    this.alarmAt = Date.now() + 60_000;
    this.post(Table, "other").bump();
    this.said.send("changed");
    if (end === "refuse") return refuse("no", "not today");
    if (end === "no return") refuse("forgotten");
    if (end === "throw") throw new Error("secret");
    if (end === "date") this.state.notes.push({ "made at": new Date() });
    if (end === "cycle") this.state.notes.push(cycle);
    if (end === "result") return { ratio: NaN };
    if (end === "large result") return "x".repeat(40_000);
    if (end === "alarm") this.alarmAt = 30_000;
    if (end === "field") this.extra = 1;
    if (end === "posts") for (let i = 0; i < 40; i++) this.post(Table, "other").bump("x".repeat(30_000));
  });
  late = call(() => {
    const { notes } = this.state;
    setImmediate(() => notes.push(this.state.count++));
  });
  bump() {
    this.state.count++;
  }
  alarm() {}
}
const rooms = { table: Table };

test("calls run in order, and each resolves when the page's state shows its effect", async (t) => {
  const table = (await start(t, rooms)).as("ann").table("1");
  const seen = await Promise.all(Array.from({ length: 150 }, () => table.add(1).then((count) => [count, table.state.count >= count])));
  assert.deepEqual(seen, Array.from({ length: 150 }, (_, i) => [i + 1, true]));
});

// A page learns nothing of a call before its commit: neither the reply, nor the view, nor an event.
test("nothing reaches a page before its commit", async (t) => {
  const store = gatedBucket(), game = await start(t, rooms, { store, pauseAfter: 60_000 }), seen = [];
  const ann = game.as("ann").table("1"), bob = game.as("bob").table("1");
  await Promise.all([ann.add(1), bob.joined]);
  bob.on("said", (text) => seen.push(text));
  const room = await game.app.do("table:1", (room) => room);

  const held = store.hold(), calls = Promise.all([ann.add(1), ann.say({ text: "hi" })]).then(() => seen.push("replied"));
  await held;
  const markers = [ann, bob].map((table) => new Promise((resolve) => table.on("marker", resolve)));
  await room.do(() => room.broadcast('{"events":[["marker"]]}')); // it follows all that the room has sent
  await Promise.all(markers);
  assert.deepEqual([seen, ann.state.count, bob.state.count], [[], 1, 1]);

  store.open();
  await calls;
  assert.deepEqual([seen, ann.state.count, bob.state.count], [["hi", "replied"], 2, 2]);
});

// A call that was committed gives its result, even if the backend died before it could reply.
test("a call gives the committed result after a crash, whether or not its first run was committed", async (t) => {
  for (const firstRun of ["committed", "lost"]) {
    const store = gatedBucket(), game = await start(t, rooms, { store }), table = game.as("ann").table("1");
    await table.add(0);
    const held = store.hold({ afterWrite: firstRun === "committed" }), rolled = table.roll();
    await held;
    const before = (await game.stored("table:1")).state.count;
    store.forget();
    await game.crash();
    const value = await rolled;
    assert.equal(before, firstRun === "committed" ? value : 0);
    assert.deepEqual([table.state.count, (await game.stored("table:1")).state.count], [value, value]);
  }
});

// A function that throws or refuses changes nothing: not the state, the alarm, the posts or the events. The room stays loaded.
test("a function that does not succeed changes nothing", async (t) => {
  const game = await start(t, rooms, { allowFailures: true }), ann = game.as("ann"), table = ann.table("1"), events = [];
  table.on("said", (text) => events.push(text));
  const epoch = await table.joined.then(() => game.app.do("table:1", (room) => room.epoch));

  await assert.rejects(table.changeAll("refuse"), { name: "Refusal", code: "no", message: "not today" });
  const logged = {
    "throw": /table\.changeAll has thrown, and has changed nothing: secret/,
    "no return": /refuse\("forgotten"\) lacks a return/,
    "date": /state\.notes\[0\]\["made at"\] is of the type Date, which JSON cannot hold/,
    "cycle": /state\.notes\[0\]\.self.* contains itself/,
    "result": /result\.ratio is NaN/,
    "large result": /exceeds the limit of 32 KiB/,
    "alarm": /a duration/,
    "field": /not extensible/,
    "posts": /unsent posts/,
  };
  for (const [end, pattern] of Object.entries(logged)) {
    await assert.rejects(table.changeAll(end), { outcome: "failed", message: "changeAll has thrown; see the backend's log" });
    assert.match(game.failures.pop().message, pattern);
  }
  await game.awaitPosts();
  assert.deepEqual([table.state, events, (await ann.table("other").joined).count], [{ count: 0, alarmAt: null }, [], 0]);
  assert.equal(await game.app.do("table:1", (room) => room.epoch), epoch);

  await table.changeAll("succeed");
  await game.awaitPosts();
  assert.deepEqual([table.state.count, table.state.alarmAt > 0, events, ann.table("other").state.count], [-1, true, ["changed"], 1]);
});

test("an exception fails the test with the room's own error", async (t) => {
  const hooks = [], game = await start({ after: (hook) => hooks.push(hook) }, rooms);
  t.after(() => assert.rejects(hooks[0], /secret/));
  await assert.rejects(game.as("ann").table("1").changeAll("throw"), /table\.changeAll has thrown.*secret/);
});

test("a view that throws ends the test's wait for it", async (t) => {
  class Sorted extends Room {
    state = { list: [2, 1] };
    view() {
      return this.state.list.sort();
    }
  }
  const hooks = [], game = await start({ after: (hook) => hooks.push(hook) }, { sorted: Sorted });
  t.after(() => assert.rejects(hooks[0]));
  await assert.rejects(game.as("ann").sorted().joined, /sorted\.view, which may only read, has thrown/);
});

test("a copy of the state is plain data, and a view knows its user's name", async (t) => {
  class Deck extends Room {
    state = { cards: [{ rank: 1 }] };
    view() {
      return this.userName;
    }
    show = call(() => inspect(structuredClone(copy(this.state.cards))));
  }
  const game = await start(t, { deck: Deck }), decks = ["Ann", "Bob"].map((name) => game.as({ user: name.toLowerCase(), name }).deck());
  assert.deepEqual(await Promise.all(decks.map(({ joined }) => joined)), ["Ann", "Bob"]);
  assert.equal(await decks[0].show(), "[ { rank: 1 } ]");
});

test("input is checked by any Standard Schema, and on the page for JSON and size", async (t) => {
  const table = (await start(t, rooms)).as("ann").table("1");
  await assert.rejects(table.add("1"), { code: "invalid-input", message: /^input: .*number/ });
  await assert.rejects(table.deal({ to: "bob", card: 7 }), { code: "invalid-input", message: /^input\.card: / });
  await assert.rejects(table.note({ list: [1, new Map()] }), { name: "TypeError", message: /^input\.list\[1\] is of the type Map/ });
  await assert.rejects(table.note("é".repeat(140_000)), /input exceeds 256 KiB/);

  const input = { a: 1 }, echoed = table.echo(input);
  input.a = 2;
  assert.deepEqual([await echoed, await table.echo(null), await table.echo(undefined)], [{ a: 1 }, null, undefined]);
});

// A page reaches only what is declared as a call, whatever names and keys it sends.
test("a page reaches only the calls", async (t) => {
  const game = await start(t, rooms), eve = await game.app.join("table:1", "eve");
  let n = 0;
  const send = async (rest) => {
    await eve.send(`{"page":"p","n":${++n},"settled":${n - 1}${rest}}`);
    return JSON.parse(await eve.next()).replies[0];
  };
  await send("");
  for (const name of ["bump", "view", "state", "said", "alarm", "delete", "post", "constructor", "__proto__", "toString", "", 1, null, ["add"], {}]) {
    assert.equal((await send(`,"call":${JSON.stringify(name)},"input":1`)).refused, "unknown-call", name);
  }
  for (const input of ['{"a":{"__proto__":{"polluted":true}}}', "[".repeat(50_000) + "]".repeat(50_000), "1e999"]) {
    assert.equal((await send(`,"call":"note","input":${input}`)).refused, "invalid-input");
  }
  assert.equal((await game.app.request("table:1", '?ask=["bump"]', { user: "eve" })).status, 403);
  assert.deepEqual((await game.stored("table:1")).state, { count: 0, hands: {}, notes: [] });

  for (const message of ["{", "null", '{"page":"p"}', '{"page":{},"n":1,"settled":0}', `{"page":"p","n":1,"settled":0}${" ".repeat(256 << 10)}`]) {
    const player = await game.app.join("table:1", "eve");
    player.post(message);
    assert.equal((await player.closed()).message, "invalid-message");
  }
  await assert.rejects(game.app.create("eve", "table:2"));
  await assert.rejects(game.app.join("table:", "eve"), { message: "not-found" });
});

// A user gets only her own view, and a room without a view shows nothing.
test("each user gets only her view and her events, and changes arrive as patches", async (t) => {
  class Vault extends Room {
    state = { gold: 1 };
    spend = call(() => void this.state.gold--);
  }
  const game = await start(t, { ...rooms, vault: Vault }), ann = game.as("ann"), table = ann.table("1"), events = [];
  const bob = await game.app.join("table:1", "bob");
  await bob.send('{"page":"p","n":1,"settled":0}');
  table.on("said", (text) => events.push(text));
  await table.deal({ to: "ann", card: "ace" });
  await table.say({ text: "psst", to: "ann" });
  await table.deal({ to: "bob", card: "two" });
  await bob.next(/two/);
  assert.deepEqual(bob.received.map((text) => JSON.parse(text)), [
    { sync: 1, version: 1, life: (await game.stored("table:1")).life, view: { count: 0, alarmAt: null }, replies: [] },
    { patches: [[["hand"], "two"]] },
  ]);
  assert.deepEqual([table.state.hand, events], ["ace", ["psst"]]);

  await ann.vault().spend();
  assert.equal(ann.vault().state, null);
});

test("a view that is the same for all users is computed once for each change, and one that asks for the user is never shared", async (t) => {
  let runs = 0;
  class Lobby extends Room {
    state = { count: 0 };
    view() {
      runs++;
      return this.state.count < 2 ? { count: this.state.count } : { user: this.user };
    }
    add = call(() => void this.state.count++);
  }
  const game = await start(t, { lobby: Lobby }), lobbies = ["ann", "bob", "joe"].map((user) => game.as(user).lobby());
  await Promise.all(lobbies.map(({ joined }) => joined));
  runs = 0;
  await lobbies[0].add();
  assert.deepEqual([runs, lobbies.map(({ state }) => state.count)], [1, [1, 1, 1]]);
  await lobbies[0].add();
  assert.deepEqual(lobbies.map(({ state }) => state), [{ user: "ann" }, { user: "bob" }, { user: "joe" }]);
});

test("code that outlives its function changes nothing, ends no process, and is reported", async (t) => {
  const game = await start(t, rooms, { allowFailures: true }), table = game.as("ann").table("1");
  await Promise.all([table.late(), table.add(10)]);
  await table.add(0);
  assert.deepEqual((await game.stored("table:1")).state, { count: 10, hands: {}, notes: [] });
  assert.match(game.failures[0].message, /after its function has returned/);
});

test("a timer that writes to a part of the state that it has kept is reported", async (t) => {
  class Fuse extends Room {
    state = { bombs: [] };
    light = call(() => {
      const { bombs } = this.state;
      setImmediate(() => bombs.push("boom"));
    });
  }
  const game = await start(t, { fuse: Fuse }, { allowFailures: true }), fuse = game.as("ann").fuse("1");
  await fuse.light();
  await fuse.light();
  assert.match(game.failures[0].message, /fuse\.light.*after its function has returned/);
});

test("an event that join sends reaches the user who joins", async (t) => {
  class Door extends Room {
    welcomed = event();
    join() {
      this.welcomed.send(this.user);
    }
  }
  const game = await start(t, { door: Door });
  for (let i = 0; i < 10; i++) {
    const door = game.as(`user${i}`).door(), events = [];
    door.on("welcomed", (user) => events.push(user));
    await door.joined;
    assert.deepEqual(events, [`user${i}`]);
  }
});

test("a property that is undefined is gone at once, as it would be after a crash", async (t) => {
  const game = await start(t, rooms);
  await game.do("table", "1", ({ state }) => void (state.hands.ann = undefined));
  assert.deepEqual(await game.do("table", "1", ({ state }) => Object.keys(state.hands)), []);
});

test("a closed handle first gets its replies, and the game then joins anew", async (t) => {
  const ann = (await start(t, rooms)).as("ann"), table = ann.table("1");
  await table.joined;
  const added = table.add(1);
  assert.equal(ann.table("1"), table);
  await ann.close();
  assert.deepEqual([await added, table.status, table.error], [1, "closed", undefined]);
  await assert.rejects(table.add(1), { outcome: "failed" });
  assert.equal(await ann.table("1").add(1), 2);
});

test("mistakes in a class are refused when the backend starts", async (t) => {
  const fails = (kinds, pattern) => assert.rejects(start(t, kinds), pattern);
  await fails({ a: class {} }, /must be a class that extends Room/);
  await fails({ a: Table, b: Table }, /the kinds a and b have the same class/);
  await fails({ user: Table }, /cannot have the name user/);
  await fails({ a: class A extends Room { close = call(() => {}); } }, /A cannot have its own close/);
  await fails({ a: class A extends Room { join = call(() => {}); } }, /A cannot have its own join/);
  await fails({ a: class A extends Room { alarmAt = 1; } }, /assign it in a function/);
  await fails({ a: class A extends Room { version = "2"; } }, /invalid A.version 2/);
  await fails({ a: class A extends Room { state = { owner: this.user }; } }, /may use only this.id/);
  await assert.rejects(start(t, rooms, { releaseAfter: 3000 }), /releaseAfter must exceed the rejoinWait/);
  assert.throws(() => call((input) => input), /invalid call/);
});

test("a handle is connecting until it has its first view", async (t) => {
  const table = (await start(t, rooms)).as("ann").table("1");
  assert.equal(table.status, "connecting");
  await when(table, ({ status }) => status === "connected");
  assert.equal(table.state.count, 0);
});
