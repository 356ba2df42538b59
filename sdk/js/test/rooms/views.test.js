// What a round of views costs and sends. These tests need no node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Room, event } from "../../rooms/server/rooms.js";
import { listOf, open, usersOf, viaJSON } from "../views.js";

/** Counts every read of a frozen list's items and of their fields, without making anything mutable. */
function countedLists() {
  const counter = { reads: 0 };
  const watch = (object) => new Proxy(Object.freeze(object), {
    get(target, key) {
      if (key !== "toJSON" && Object.hasOwn(target, key)) counter.reads++;
      return target[key];
    },
  });
  const items = listOf(50, (id) => watch({ id, hits: 0 }));
  return Object.assign(counter, { lists: [watch(items), watch(items.with(7, watch({ id: 7, hits: 1 })))] });
}

for (const [name, show] of Object.entries({
  "a view that all users share": (list) => ({ list }),
  "a field of personal views": (list, room) => ({ user: room.user, list }),
  "a nested part of personal views": (list, room) => ({ user: room.user, tables: [{ list }] }),
})) {
  test(`${name} costs as much for 30 users as for one: at a sync, when it appears, and when it changes`, async () => {
    async function countReads(users) {
      const counter = countedLists(), reads = [];
      const room = open(class extends Room {
        state = { version: 0 };
        view() { return show(counter.lists[this.state.version] ?? null, this); }
      });
      await room.join(...usersOf(users));
      reads.push(counter.reads);
      for (const version of [1, -1, 0]) {
        counter.reads = 0;
        await room.change(({ state }) => void (state.version = version));
        if (version >= 0) reads.push(counter.reads);
      }
      for (const session of room.sessions) assert.deepEqual(session.view, viaJSON(show(counter.lists[0], session)));
      return reads;
    }
    const alone = await countReads(1);
    assert(alone.every((reads) => reads > 0));
    assert.deepEqual(await countReads(30), alone);
  });
}

test("the items that a list keeps are neither checked nor compared again, wherever they have moved", async () => {
  const read = new Set();
  const itemOf = (id) => new Proxy(Object.freeze({ id }), {
    ownKeys(target) {
      read.add(id);
      return Reflect.ownKeys(target);
    },
  });
  const items = listOf(1000, itemOf), added = itemOf(-1);
  for (const after of [[...items.slice(1), added], [added, ...items], items.filter((_, i) => i % 100 !== 50), items.with(500, added)]) {
    const lists = [items, after].map(Object.freeze);
    const room = open(class extends Room {
      state = { version: 0 };
      view() { return { list: lists[this.state.version] }; }
    });
    await room.join("ann");
    read.clear();
    await room.change(({ state }) => void state.version++);
    assert(read.size <= 3, `${read.size} items were read`);
    assert.deepEqual(room.sessions[0].view, viaJSON({ list: after }));
  }
});

test("patches, events and their bytes are encoded once for the users who get the same", async (t) => {
  class Chat extends Room {
    state = { lines: listOf(20, String) };
    said = event();
    view() { return { user: this.user, lines: this.state.lines }; }
  }
  const room = open(Chat);
  await room.join(...usersOf(30));
  const stringify = t.mock.method(JSON, "stringify");
  await room.change((chat) => {
    chat.state.lines.push("new line");
    chat.said.send("to all");
    chat.said.sendTo("user29", "to one");
  });

  const count = (text) => stringify.mock.calls.filter(({ result }) => result?.includes(text)).length;
  assert.deepEqual([count('"new line"'), count('["said","to all"]')], [1, 2]); // `checkEvents` also measures an event
  assert.equal(new Set(room.sessions.slice(1, -1).map(({ sent }) => sent.at(-1)).filter(Buffer.isBuffer)).size, 1);
  assert.deepEqual(room.sessions.map(({ events }) => events.map(([, text]) => text)), [...listOf(29, () => ["to all"]), ["to all", "to one"]]);
});

for (const [name, wrap] of Object.entries({
  "an object": (current) => current,
  "a frozen object that holds it": (current) => Object.freeze({ padding: Object.freeze(listOf(20)), current }),
  "a frozen list that holds it": (current) => Object.freeze([...listOf(20), current]),
  "a frozen object with a getter": (current) => Object.freeze({ padding: Object.freeze(listOf(20)), get user() { return current.user; } }),
  "a frozen list with a getter": (current) => Object.freeze(Object.defineProperty(listOf(20), 5, { get: () => current.user })),
  "a frozen list with toJSON": (current) => Object.freeze(Object.assign(listOf(20), { toJSON: () => current.user })),
})) {
  test(`no user gets another's data from a view that refills and reuses ${name}`, async () => {
    const current = { user: "", padding: listOf(20) }, reused = wrap(current), empty = Object.freeze(Array.isArray(reused) ? listOf(20) : { padding: Object.freeze(listOf(20)) });
    const room = open(class extends Room {
      state = { isShown: true };
      view() {
        current.user = this.user;
        return { part: this.state.isShown ? reused : empty };
      }
    });
    await room.join("ann", "bob", "eve");
    for (const isShown of [false, true]) await room.change(({ state }) => void (state.isShown = isShown));
    for (const { user, sent } of room.sessions) assert.deepEqual([...new Set(sent.join().match(/ann|bob|eve/g))], [user]);
  });
}

test("an invalid part fails with its path for each user who is shown it, and for nobody else", async () => {
  const cycle = { padding: listOf(20) };
  cycle.self = cycle;
  for (const [invalid, message] of [
    [NaN, /view\.list\[20\] is NaN/], [undefined, /view\.list\[20\] is undefined/], [new Date(), /view\.list\[20\] is of the type Date/],
    [JSON.parse('{"__proto__":1}'), /forbidden key/], [cycle, /nested too deeply/],
  ]) {
    const lists = [Object.freeze(listOf(20)), Object.freeze([...listOf(20), Object.freeze(invalid)])];
    const room = open(class extends Room {
      state = { version: 0 };
      view() { return { list: lists[this.user === "bob" ? 0 : this.state.version] }; }
    });
    await room.join("ann", "bob", "eve");
    await room.change(({ state }) => void state.version++);
    assert.deepEqual(room.sessions.map(({ sent }) => Boolean(JSON.parse(sent.at(-1)).viewFailed)), [true, false, true]);
    assert.match(String(room.errors[0].cause), message);
  }
});
