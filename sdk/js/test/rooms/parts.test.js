// The parts of typed rooms that need no node.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Link } from "../../rooms/page/link.js";
import { Replies } from "../../rooms/server/calls/replies.js";
import { checkJSON } from "../../rooms/shared/json.js";
import { apply, diff } from "../../rooms/shared/patch.js";
import { seeded } from "../typed.js";

const viaJSON = (value) => JSON.parse(JSON.stringify(value));

test("patches turn any value into any other, and leave the first as it is", () => {
  const random = seeded(1), pick = (list) => list[Math.floor(random() * list.length)];
  const KEYS = ["a", "b", "constructor", "length", "0"];
  const anyValue = (depth) => pick([
    () => pick([0, 1, "", "x", null, true]),
    () => depth ? Array.from({ length: pick([0, 1, 2, 5]) }, () => anyValue(depth - 1)) : [],
    () => depth ? Object.fromEntries(KEYS.filter(() => random() < 0.5).map((key) => [key, random() < 0.1 ? undefined : anyValue(depth - 1)])) : {},
  ])();
  const edit = (value) => {
    if (random() < 0.1 || typeof value !== "object" || !value) return anyValue(2);
    if (!Array.isArray(value)) return Object.fromEntries([...Object.entries(value), [pick(KEYS), undefined]].map(([key, part]) => [key, random() < 0.5 ? part : edit(part)]));
    const kept = value.slice(pick([0, 0, 1, 2])).map((item) => random() < 0.2 ? edit(item) : item);
    if (random() < 0.3) kept.splice(pick([0, 1, 9]), 0, ...kept.splice(pick([0, 1, 3]), pick([1, 2])));
    return kept.toSpliced(pick([0, 1, 9]), pick([0, 0, 1]), ...pick([[], [anyValue(1)], [1, 1]]));
  };
  for (let i = 0; i < 3000; i++) {
    const before = anyValue(3), after = edit(before), onPage = viaJSON(before);
    const patched = apply(onPage, viaJSON(diff(before, after)));
    assert.deepEqual([patched, onPage], [viaJSON(after), viaJSON(before)]);
  }
});

test("a small change of a large list is a small patch, also if the view has copied the list", () => {
  const items = Array.from({ length: 1000 }, (_, id) => ({ id, count: 0 })), copied = viaJSON(items);
  assert.deepEqual(diff(items, copied.with(500, { id: 500, count: 1 })), [[[500, "count"], 1]]);
  assert.deepEqual(diff(items, copied.toSpliced(500, 1)), [[[], 500, 1, []]]);
  assert.deepEqual(diff(items, ["new", ...copied]), [[[], 0, 0, ["new"]]]);
  assert.deepEqual(diff(items, [...items.slice(1), "new"]), [[[], 0, 1, []], [[], 999, 0, ["new"]]]);
});

test("moving an item of a large list is a small patch", () => {
  const items = Array.from({ length: 1000 }, (_, id) => ({ id }));
  const move = (from, to) => items.toSpliced(from, 1).toSpliced(to, 0, items[from]);
  const swapped = items.with(10, items[900]).with(900, items[10]);
  for (const after of [move(10, 999), move(999, 0), move(10, 500), move(500, 10), [{ id: -1 }, ...items.slice(0, -1)], swapped]) {
    const patches = diff(items, after);
    assert.deepEqual([apply(items, patches), patches.length], [after, 2]);
    assert(JSON.stringify(patches).length < 100);
  }
});

test("removing or inserting distant items is one patch each, also after an edited item", () => {
  const items = Array.from({ length: 1000 }, (_, id) => ({ id }));
  const filtered = items.filter(({ id }) => id % 100 !== 50).with(3, { id: -1 });
  for (const [before, after] of [[items, filtered], [filtered, items]]) {
    const patches = diff(before, after);
    assert.deepEqual([apply(before, patches), patches.length], [after, 11]);
  }
});

test("swapping distant cells leaves those between them alone", () => {
  const swap = (list, i, j) => list.with(i, list[j]).with(j, list[i]);
  const board = Array(1000).fill(null).with(5, { piece: "rook" }), items = board.map((_, id) => ({ id }));
  for (const [before, after] of [[board, swap(board, 5, 900)], [swap(board, 5, 900), board], [items, swap(swap(items, 10, 900), 11, 901)]]) {
    assert(JSON.stringify(diff(before, after)).length < 100);
  }
});

test("a patch shares what it does not change", () => {
  const before = { board: [[1], [2]], chat: [] }, after = apply(before, [[["board", 1, 0], 3]]);
  assert.ok(after.chat === before.chat && after.board[0] === before.board[0]);
});

test("the patches of one message copy each container once, and change neither the old view nor each other", () => {
  const listOf = (hits) => Array.from({ length: 100 }, (_, id) => ({ id, hits })), before = { list: listOf(0) };
  const patches = [...diff(before, { list: listOf(1) }), [["new"], { a: 1 }], [["new", "a"], 2]];
  const iterate = Array.prototype[Symbol.iterator];
  let copies = 0, after;
  try {
    Reflect.set(Array.prototype, Symbol.iterator, function () {
      if (this.length === 100) copies++;
      return iterate.call(this);
    });
    after = apply(before, patches);
  } finally {
    Reflect.set(Array.prototype, Symbol.iterator, iterate);
  }
  assert.equal(copies, 1);
  assert.deepEqual([before, after, patches.at(-2)[1]], [{ list: listOf(0) }, { list: listOf(1), new: { a: 2 } }, { a: 1 }]);
});

test("each value that JSON cannot hold fails with its path", () => {
  const cycle = {};
  cycle.self = cycle;
  const cases = [
    [{ a: [1, undefined] }, "state.a[1] is undefined"],
    [{ a: new Array(1) }, "state.a[0] is undefined"],
    [{ "a b": { c: Infinity } }, 'state["a b"].c is Infinity'],
    [{ a: new Set() }, "state.a is of the type Set"],
    [{ a: new class Card {}() }, "state.a is of the type Card"],
    [{ a: 1n }, "state.a is of the type bigint"],
    [{ toJSON() {} }, "state.toJSON is of the type function"],
    [cycle, "contains itself"],
  ];
  for (const [value, text] of cases) assert.throws(() => checkJSON(value, "state", { a: [] }), ({ message }) => message.includes(text));
  checkJSON({ a: undefined, b: Object.create(null), c: [null, "", false, -1.5] }, "state");
});

// The stored replies have a limit, and no user can push out another's.
test("a flood of calls pushes out only the caller's own oldest replies, and all together stay bounded", () => {
  const replies = new Replies([]), size = () => JSON.stringify(replies.save([])).length, value = "x".repeat(1000);
  replies.add("ann", "page", { n: 1, value: "hers" });
  for (let n = 1; n <= 1000; n++) replies.add("eve", `page${n % 7}`, { n, value });
  assert.ok(size() < 66 << 10 && size() > 60 << 10, `${size()} bytes`);
  assert.equal(replies.of("eve", `page${1000 % 7}`).at(-1).n, 1000);

  for (let guest = 0; guest < 200; guest++) for (let n = 1; n <= 64; n++) replies.add(`guest${guest}`, "page", { n, value });
  assert.ok(size() < (1 << 20) + 200 * (4 << 10), `${size()} bytes`);
  replies.confirm("eve", "page", Infinity);
  assert.deepEqual(replies.of("ann", "page"), [{ n: 1, value: "hers" }]);
});

test("replies go when their page confirms them, or ten minutes after their user has left", (t) => {
  t.mock.timers.enable({ apis: ["Date"] });
  const replies = new Replies([]), users = (online) => replies.save(online).map(([user]) => user);
  for (const user of ["ann", "bob", "joe"]) for (const n of [1, 2]) replies.add(user, "page", { n });
  replies.confirm("ann", "page", 1);
  assert.deepEqual(replies.of("ann", "page"), [{ n: 2 }]);

  t.mock.timers.tick(3_600_000);
  replies.noteDeparture("bob");
  assert.deepEqual(users(["ann"]), ["ann", "bob"]);
  t.mock.timers.tick(600_001);
  assert.deepEqual(users(["ann"]), ["ann"]);
});

/** Returns a link that has its first view, and the messages that it has sent. */
function openLink() {
  const sent = [], link = new Link(() => ({ send: (text) => sent.push(JSON.parse(text)), close: async () => {} }), {});
  const receive = (message) => link.receive(JSON.stringify(message));
  link.open();
  link.noteConnection(true, undefined);
  receive({ sync: 1, version: 1, life: "a", view: { count: 0 } });
  return { link, sent, receive };
}

test("after a gap, a page ignores patches and replies until it has the whole view, and a call without a reply is unknown", async () => {
  const { link, sent, receive } = openLink(), calls = [link.call("a"), link.call("b")];
  link.sync();
  const later = link.call("c");
  receive({ patches: [[["gone", "deep"], 1]], replies: [{ n: 3, value: "early" }] });
  assert.deepEqual([link.snapshot.state, sent.at(-2).settled], [{ count: 0 }, 1]);

  receive({ sync: 4, version: 1, life: "a", view: { count: 2 }, replies: [{ n: 3, value: "b" }] });
  await assert.rejects(calls[0], { name: "CallError", outcome: "unknown" });
  assert.deepEqual([await calls[1], link.snapshot.state], ["b", { count: 2 }]);
  receive({ replies: [{ n: 5, value: "c" }] });
  assert.equal(await later, "c");
});

test("when a session ends, a call that was sent is unknown, and one that still waited has failed", async () => {
  const { link, sent } = openLink(), calls = Array.from({ length: 65 }, () => link.call("a").catch(({ outcome }) => outcome));
  link.end(4003, "Kicked");
  assert.deepEqual(await Promise.all(calls), [...Array(64).fill("unknown"), "failed"]);
  assert.deepEqual([sent.length, link.snapshot.status, link.snapshot.error.message], [65, "closed", "Kicked"]);
});

test("an idle page confirms a large reply at once, and a small one with its next call", async () => {
  const { link, sent, receive } = openLink();
  for (const [n, value] of [[2, "small"], [3, "x".repeat(2000)]]) {
    const called = link.call("a");
    receive({ replies: [{ n, value }] });
    await called;
  }
  assert.deepEqual(sent.map(({ n, settled }) => [n, settled]), [[1, 0], [2, 1], [3, 2], [undefined, 3]]);
});

test("a page that is ahead of its backend goes on when the backend has caught up", () => {
  const { link, receive } = openLink(), seen = [];
  link.on("", () => seen.push([link.snapshot.status, link.snapshot.state.count]));
  for (const [n, version] of [[2, 0], [3, 1]]) {
    link.sync();
    receive({ sync: n, version, life: "a", view: { count: n } });
  }
  link.noteConnection(false, undefined);
  assert.deepEqual(seen, [["outdated", 0], ["connected", 3], ["reconnecting", 3]]);
});

test("create overtakes calls that wait for the room to exist", () => {
  const sent = [], link = new Link(() => ({ send: (text) => sent.push(JSON.parse(text).call) }), {});
  link.open();
  link.receive('{"sync":1,"version":1,"life":"a"}');
  void link.call("move");
  void link.call("create");
  link.receive('{"view":null,"replies":[{"n":2}]}');
  assert.deepEqual(sent, [undefined, "create", "move"]);
});
