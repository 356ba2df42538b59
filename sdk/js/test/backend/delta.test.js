// Incremental commits at the level of the store. store.test.js, delete.test.js, lost.test.js and inspect.test.js add the races.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { beforeEach, mock, test } from "node:test";
import { Rope, openStore, readRoom } from "../../backend/backend.js";
import { STATE, decodeRecord, encodeRecord, withChecksum } from "../../backend/store/record.js";
import { piecesOf } from "../../backend/store/rope.js";
import { recordName, recordNumbers } from "../../backend/store/store.js";
import { memoryBucket } from "../node.js";
import { PADDING, hooked, isDelta, ropes, stored, unpadded } from "../stores.js";

const LOST = /state is lost.*trunkline store discard 5 /;
const [BASE, DELTA] = readFileSync(new URL("../../../store/testdata/golden.md", import.meta.url), "utf8").split("## A base")[1]
  .match(/^545253[^`]+/gm).map((block) => Buffer.from(block.replace(/\s/g, ""), "hex"));
const DIGITS = "0123456789".repeat(20);

beforeEach(() => {
  mock.timers.reset();
  mock.timers.enable({ apis: ["setTimeout"] });
});

const numbersOf = (files) => recordNumbers([...files.keys()]);
const newest = (files) => files.get(recordName(numbersOf(files).at(-1)));
const goldenFiles = () => new Map([[recordName(2), BASE], [recordName(3), DELTA]]);

/** Returns a room whose content is the padding and the number of its commits. */
async function roomAfter(commits) {
  const files = new Map(), bucket = memoryBucket(files), { writer } = await openStore(bucket, "5", 1n), encode = ropes();
  for (let i = 1; i <= commits; i++) await writer.commit({ content: encode(String(i)) });
  return { files, bucket, writer, encode };
}

test("a base and its delta have the golden bytes", async () => {
  const files = new Map(), { writer } = await openStore(memoryBucket(files), "5", 7n), rope = new Rope(DIGITS);
  await writer.commit({ content: rope });
  await writer.commit({ content: rope.edit([[0, 10], "hi", [12, 200]]), kind: "k" });
  assert.deepEqual([files.get(recordName(2)), files.get(recordName(3))], [BASE, DELTA]);

  const { state } = await openStore(memoryBucket(goldenFiles()), "5", 7n);
  assert.deepEqual([String(state.content), state.kind], [`0123456789hi${DIGITS.slice(12)}`, "k"]);
});

/** Returns the golden delta with other steps, each as [new bytes, offset, length], and a valid checksum. */
function withSteps(steps, tail = "") {
  const u32 = (number) => Buffer.from(number.toString(16).padStart(8, "0"), "hex");
  const encoded = steps.flatMap(([bytes, offset, length]) => [u32(bytes.length), Buffer.from(bytes), u32(offset), u32(length)]);
  return withChecksum([DELTA.subarray(0, 61), ...encoded, Buffer.from(tail)]);
}

const flipped = (data, at) => Buffer.from(data).fill(data[at] ^ 1, at, at + 1);
const WHOLE = ["", 0, BASE.length - 32];
const FAULTS = {
  "a missing base": [2, undefined, LOST],
  "a corrupt base": [2, flipped(BASE, 100), /record 2 is damaged/],
  "an empty base": [2, Buffer.alloc(0), /record 2 is damaged/],
  "another state at the base's number": [2, encodeRecord(STATE, 6n, 0, { content: Buffer.alloc(200, "x") }), LOST],
  "a corrupt delta": [3, flipped(DELTA, 100), /record 3 is damaged/],
  "a delta without steps": [3, withSteps([]), /record 3 is damaged/],
  "a step beyond the base": [3, withSteps([WHOLE, ["", BASE.length, 1]]), /record 3 is damaged/],
  "a truncated step": [3, withSteps([WHOLE], "\0\0\0\x09short"), /record 3 is damaged/],
  "a delta that produces a seal": [3, withSteps([["TRS1\x01", 5, 100]]), /record 3 is damaged/],
  "a delta that produces a delta": [3, withSteps([["TRS3", 4, 100]]), /record 3 is damaged/],
};
for (const [what, [number, data, error]] of Object.entries(FAULTS)) test(`${what} is an error, also behind a seal, and nothing is deleted`, async () => {
  for (const isSealed of [false, true]) {
    const files = goldenFiles(), bucket = memoryBucket(files);
    if (isSealed) await openStore(bucket, "5", 7n);
    if (data) files.set(recordName(number), data);
    else files.delete(recordName(number));

    const before = new Map(files);
    for (let i = 0; i < 2; i++) {
      await assert.rejects(readRoom(bucket, "5"), error);
      await assert.rejects(openStore(bucket, "5", 8n), error);
    }
    for (const [name, data] of before) assert.equal(files.get(name), data);

    for (const [name, data] of goldenFiles()) files.set(name, data);
    assert.match(await stored(bucket), /^0123456789hi/);
  }
});

test("a load reads at most three records, and an opener keeps the base", async () => {
  for (const commits of [2, 3, 4, 5, 6, 7, 200]) {
    const { files, bucket } = await roomAfter(commits), state = decodeRecord(newest(files), ""), needed = state.delta ? 2 : 1;
    for (const seals of [0, 1, 1]) {
      let reads = 0;
      const counting = hooked(bucket, (operation) => reads += operation === "read");
      assert.equal(unpadded((await readRoom(counting, "5")).content), String(commits));
      assert.equal(unpadded((await openStore(counting, "5", 2n)).state.content), String(commits));
      assert.deepEqual([reads, numbersOf(files).length], [2 * (needed + seals), needed + 1]);
    }
  }
});

test("a writer keeps only its seal, two states and their bases", async () => {
  const files = new Map(), bucket = memoryBucket(files);
  let deltas = 0;
  for (const commits of [1, 2, 3, 0, 4, 5, 6, 50]) {
    const { writer } = await openStore(bucket, "5", 1n), encode = ropes();
    for (let i = 0; i < commits; i++) {
      await writer.commit({ content: encode(String(i)) });
      mock.timers.runAll();
      deltas += isDelta(newest(files));
      const numbers = numbersOf(files), recordAt = (number) => decodeRecord(files.get(recordName(number)), "");
      const last = numbers.at(-1), states = [last, recordAt(last).previous].filter(Boolean);
      const needed = new Set([...states, ...states.flatMap((number) => recordAt(number).delta?.base ?? [])]);
      assert.deepEqual(new Set(numbers.filter((number) => recordAt(number).kind === STATE)), needed);
      assert.equal(numbers.length, needed.size + 1);
    }
  }
  assert.ok(deltas > 40, `only ${deltas} deltas`);
});

test("a deletion removes every base, including those that wait for their timer", async () => {
  for (let commits = 1; commits < 15; commits++) {
    const { files, bucket, writer } = await roomAfter(commits);
    await writer.delete();
    assert.equal(files.size, 1);
    mock.timers.runAll();
    assert.equal((await readRoom(bucket, "5")).deleted, true);
  }
});

test("a plain commit after deltas has the old format, and the base goes with the next one", async () => {
  for (const reopens of [false, true]) {
    const room = await roomAfter(3), { files } = room, content = Buffer.from(PADDING);
    assert.ok(isDelta(newest(files)));
    const { writer } = reopens ? await openStore(room.bucket, "5", 1n) : room;
    await writer.commit({ content });
    assert.deepEqual(newest(files), encodeRecord(STATE, 1n, 4, { content }));
    await writer.commit({ content });
    mock.timers.runAll();
    assert.equal(numbersOf(files).length, 3);
  }
});

test("a rope keeps only the changed bytes of a long part, wherever they are", () => {
  const base = Buffer.from(Array.from({ length: 10_000 }, (_, i) => i % 251)), rope = new Rope(base);
  for (const at of [0, 2047, 2048, 4096, 5903, 7951, 7952, 9999]) {
    const changed = flipped(base, at), longer = Buffer.concat([base.subarray(0, at), Buffer.of(255), base.subarray(at)]);
    for (const content of [changed, longer]) {
      const edited = rope.edit([content]);
      assert.deepEqual([edited.toBuffer(), piecesOf(edited).steps.reduce((sum, { bytes }) => sum + bytes.length, 0)], [content, 1], `at ${at}`);
    }
  }
});
