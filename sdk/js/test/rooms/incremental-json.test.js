import assert from "node:assert/strict";
import { test } from "node:test";
import { Rope, openStore, readRoom } from "../../backend/backend.js";
import { memoryBucket } from "../../backend/testing/backend.js";
import { IncrementalJSON } from "../../rooms/server/storage/incremental-json.js";
import { seeded } from "../typed.js";

const textOf = (content) => String(content instanceof Rope ? content.toBuffer() : content);

test("a rope has the bytes of its edits, and never changes", () => {
  const random = seeded(1), below = (n) => Math.floor(random() * n);
  const noise = () => Buffer.from(Array.from({ length: below(12) }, () => 97 + below(2)));
  for (let round = 0; round < 100; round++) {
    const first = noise(), versions = [[new Rope(first), Buffer.from(first)]];
    first.fill(0);
    for (let edit = 0; edit < 30; edit++) {
      const [rope, bytes] = versions.at(-1 - below(Math.min(versions.length, 2)));
      const range = () => [below(bytes.length + 1), below(bytes.length + 1)].sort((a, b) => a - b);
      const parts = Array.from({ length: below(6) }, () => below(2) ? range() : noise());
      versions.push([rope.edit(parts), Buffer.concat(parts.map((part) => Array.isArray(part) ? bytes.subarray(...part) : part))]);
      for (const part of parts) part.fill(0);
    }
    for (const [rope, bytes] of versions) assert.deepEqual([rope.toBuffer(), rope.length], [bytes, bytes.length]);
  }
});

test("a rope rejects invalid parts", () => {
  const rope = new Rope("é");
  for (const range of [[0, 3], [-1, 1], [2, 1], [0.5, 1], [0]]) assert.throws(() => rope.edit([range]), /invalid range .* of a Rope with 2 bytes/);
  assert.throws(() => rope.edit([{}]), /pass a string or a Uint8Array/);
  assert.throws(() => new Rope(5), /pass a string or a Uint8Array/);
});

/** Returns functions that make random JSON, and change one place of it without mutating anything. */
function generator(seed) {
  const random = seeded(seed), below = (n) => Math.floor(random() * n), pick = (list) => list[below(list.length)];
  const text = () => pick(["", "é", "😀", "\ud83d", '"\\\n', "x".repeat(below(300))]) + pick(["", below(50)]);
  const key = () => pick([text(), String(below(20)), "length", "toJSON"]);
  const make = (depth) => pick([
    text, () => pick([0, -0, 1, 1e21, 0.1, true, null]),
    ...depth ? [
      () => Array.from({ length: below(12) }, () => make(depth - 1)),
      () => Object.fromEntries(Array.from({ length: below(12) }, () => [key(), below(9) ? make(depth - 1) : undefined])),
    ] : [],
  ])();

  function change(value) {
    if (typeof value !== "object" || !value || !below(40)) return typeof value === "string" && below(2) ? value + text() : make(3);
    const isArray = Array.isArray(value), entries = Object.entries(value), at = below(entries.length), to = below(entries.length + 1);
    const descend = () => entries[at] &&= [entries[at][0], change(entries[at][1])];
    pick([
      descend, descend, descend, descend, descend,
      () => entries.splice(to, 0, [key(), make(2)]),
      () => entries.splice(to, 0, [key(), entries[at]?.[1] ?? 0]),
      () => entries.splice(at, 1 + below(2)),
      () => entries.splice(to, 0, ...entries.splice(at, 1)),
      () => entries.reverse(),
    ])();
    return isArray ? entries.map(([, item]) => item) : Object.fromEntries(entries);
  }
  return { make, change, below };
}

test("the store has exactly the text of JSON.stringify after random changes", async () => {
  for (let seed = 1; seed <= (process.env.TRUNKLINE_SOAK ? 200 : 6); seed++) {
    const { make, change, below } = generator(seed), json = new IncrementalJSON(), bucket = memoryBucket();
    let value = { tree: Array.from({ length: 12 }, () => make(3)), padding: "" }, deltas = 0;
    const create = (folder, file, data) => (deltas += data.includes("TRS3"), bucket.create(folder, file, data));
    const { writer } = await openStore({ ...bucket, create }, "5", 1n);
    for (let step = 0; step < 200; step++) {
      for (let n = below(4); n > 0; n--) value = { ...value, tree: change(value.tree) };
      if (step % 50 === 0) value = { ...value, padding: step === 100 ? "" : "p".repeat(9000) };
      const content = json.encode(value);
      assert.equal(textOf(content), JSON.stringify(value), `seed ${seed}, step ${step}`);
      if (!below(5)) continue; // a checkpoint that is never committed

      await writer.commit({ content: content instanceof Rope ? content : Buffer.from(content) });
      assert.equal(String((await readRoom(bucket, "5")).content), JSON.stringify(value), `seed ${seed}, step ${step}`);
    }
    assert(deltas > 50, `seed ${seed} wrote only ${deltas} deltas`);
  }
});

const item = (id) => ({ id, hits: 0, text: "x".repeat(70) });
const items = Array.from({ length: 2000 }, (_, id) => item(id));
const scatter = (n) => n * 7919 % 2000;
const SMALL_CHANGES = {
  "changing an item": [items, (list, n) => list.with(scatter(n), { ...list[scatter(n)], hits: n })],
  "appending an item": [items, (list, n) => [...list, item(n)]],
  "prepending an item": [items, (list, n) => [item(n), ...list]],
  "removing an item": [items, (list, n) => list.toSpliced(scatter(n) >> 1, 1)],
  "moving an item": [items, (list, n) => list.toSpliced(scatter(n), 1).toSpliced(5, 0, list[scatter(n)])],
  "rotating a log of strings": [items.map(({ id, text }) => id + text), (list, n) => [...list.slice(1), `line ${n}`]],
  "painting a grid of numbers": [Array(100_000).fill(0), (grid, n) => grid.slice().fill(n, 40 * scatter(n), 40 * scatter(n) + 3)],
  "replacing a key": [Object.fromEntries(items.map((each) => [`k${each.id}`, each])), (map, n) => ({ ...map, [`k${scatter(n)}`]: undefined, [`new${n}`]: item(n) })],
  "appending to a long string": ["é".repeat(100_000), (text, n) => `${text} word ${n}`],
};

for (const [name, [first, change]] of Object.entries(SMALL_CHANGES)) test(`${name} writes a small part of a large value`, async () => {
  const bucket = memoryBucket(), json = new IncrementalJSON();
  let written = 0, value = { count: 0, data: first };
  const create = (folder, file, data) => (written += data.length, bucket.create(folder, file, data));
  const { writer } = await openStore({ ...bucket, create }, "5", 1n);
  await writer.commit({ content: json.encode(value) });

  written = 0;
  for (let count = 1; count <= 100; count++) await writer.commit({ content: json.encode(value = { count, data: change(value.data, count) }) });
  assert.equal(String((await readRoom(bucket, "5")).content), JSON.stringify(value));
  assert(written / 100 < JSON.stringify(value).length / 20, `a commit wrote ${written / 100} bytes`);
});

test("an array with its own toJSON is serialized whole", () => {
  class Sized extends Array {
    toJSON() { return { size: this.length, items: [...this] }; }
  }
  const json = new IncrementalJSON();
  for (const length of [200, 201, 202]) {
    const value = { list: Sized.from(items.slice(0, length)) };
    assert.equal(textOf(json.encode(value)), JSON.stringify(value));
  }
});
