// Ticks, and the options for commits. test/scripts has the rules that both SDKs share.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { readRoom, serve } from "../../backend/backend.js";
import { DATA, UNRELIABLE } from "../../codec.js";
import { SharedPhase } from "../../backend/room/phases.js";
import { STATE, decodeRecord, encodeRecord } from "../../backend/store/record.js";
import { CommitSchedule } from "../../backend/commit/schedule.js";
import { START, World } from "../alarms.js";
import { App, LONG_GRACE, memoryBucket, startNode, until } from "../node.js";

const readPage = (path) => readFileSync(new URL(`../../../../docs/${path}`, import.meta.url), "utf8");

/** Returns a joined room whose monotonic clock follows the mock timers, and a function that lets time pass in steps of 1 ms. */
async function joined(t, limits, wrap = (bucket) => bucket) {
  const world = new World(t);
  world.monotonic = () => Date.now() - START;
  const backend = world.backend({}, limits, wrap(world.bucket)), room = await backend.join();
  async function pass(ms) {
    for (let i = 0; i < ms; i++) await world.pass(1);
  }
  world.take();
  return { world, backend, room, pass };
}

const delay = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

test("ticks keep a fractional rate without drift, skip what they miss, and stop", async (t) => {
  const { room, pass } = await joined(t), times = [];
  const stop = room.every(1000 / 60, (elapsed) => times.push(elapsed) === 60 && delay(40));
  await pass(1060);
  assert.deepEqual([times.length, Math.round(times.reduce((sum, time) => sum + time) / 10), Math.round(times[60] / 10)], [61, 105, 5]);
  stop();
  await pass(50);
  assert.equal(times.length, 61);
});

test("with batch, unreliable messages wait for the next tick or handler, unless they are many", async (t) => {
  const { backend, room, pass } = await joined(t), seen = [];
  const send = async (count, size = 4) => {
    for (let i = 0; i < count; i++) await backend.receive({ type: DATA, seq: 0, flags: UNRELIABLE, payload: Buffer.alloc(size) });
    await pass(1);
    return room.data;
  };
  await backend.message(() => room.data++);
  assert.equal(await send(1), 2);

  const stop = room.every(50, () => seen.push(room.data), { batch: true });
  assert.equal(await send(2), 2);
  await pass(50);
  assert.deepEqual([seen, await send(1)], [[4], 4]);
  await backend.message(() => room.data++);
  assert.deepEqual([room.data, await send(33), await send(1)], [6, 39, 39]);
  stop();
  assert.equal(await send(0), 40);

  room.every(50, () => {}, { batch: true });
  for (let i = 0; i < 20; i++) await send(1, 8000);
  assert.equal(room.data, 60);
});

test("up to eight batched tickers of one interval share a phase", () => {
  const phases = Array.from({ length: 10 }, (_, now) => new SharedPhase(33, now));
  phases.push(new SharedPhase(34, 10));
  for (const phase of phases.slice(7, 10)) phase.leave();
  phases.push(new SharedPhase(33, 11));
  assert.deepEqual(phases.map(({ start }) => start), [0, 0, 0, 0, 0, 0, 0, 0, 8, 8, 10, 0]);
  for (const phase of phases) phase.leave();
  assert.equal(new SharedPhase(33, 12).start, 12);
});

test("a stalled store pauses the ticks only after pauseAfter", async (t) => {
  let stall = 0;
  const slow = (bucket) => ({ ...bucket, create: async (...call) => (stall && await delay(stall), bucket.create(...call)) });
  const { backend, room, pass } = await joined(t, { pauseAfter: 500 }, slow), times = [];
  room.every(20, (elapsed) => times.push(elapsed));
  for (const [ms, gap] of [[300, 20], [800, 320]]) {
    stall = ms;
    await backend.message(() => room.data++);
    stall = 0;
    await pass(ms - 20);
    assert.equal(room.paused, gap > 20);
    await pass(120);
    assert.equal(Math.max(...times.splice(0)), gap);
  }
});

test("saveEvery spaces the commits of ticks and messages", async (t) => {
  const { world, backend, room, pass } = await joined(t, { saveEvery: 200 });
  room.every(30, () => room.data++);
  await backend.message(() => room.data += 100);
  await pass(410);
  assert.deepEqual(world.take(), ["commit 106", "commit 113"]);
});

test("commits of messages yield to late ticks, but urgent ones do not", () => {
  const schedule = new CommitSchedule({});
  function spacingAfter(ticks, late) {
    for (let i = 0; i < ticks; i++) schedule.ticked(late);
    schedule.started(0);
    schedule.received("ann", 10);
    return Math.max(schedule.due(0), 0);
  }
  assert.deepEqual([spacingAfter(100, 1), spacingAfter(100, 20), spacingAfter(100, 1)], [0, 500, 0]);
  spacingAfter(100, 20);
  schedule.expectAck("ann");
  assert.equal(schedule.due(0), 500);
  schedule.received("ann", 16 << 10);
  assert.equal(schedule.due(0), 0);
});

test("invalid intervals and options are refused", async (t) => {
  const { room } = await joined(t), options = { nodes: "localhost:1", secret: "s" }, handlers = { save: () => "" };
  for (const ms of [0, -1, NaN, Infinity, "50", () => {}]) assert.throws(() => room.every(ms, () => {}), /invalid interval/);
  assert.throws(() => room.every(50), /missing function/);
  assert.throws(() => serve({ ...options, store: false, saveEvery: 1000 }, handlers), /saveEvery is set without the option store/);
  assert.throws(() => serve({ ...options, store: memoryBucket(), pauseAfter: 0 }, handlers), /invalid pauseAfter 0/);
});

test("a record with connected players has the golden bytes, and a copy of their entry counts for nothing", () => {
  const golden = Buffer.from(readPage("../sdk/store/testdata/golden.md").match(/54525331[^`]*/)[0].replace(/\s/g, ""), "hex"), { state } = decodeRecord(golden, "");
  assert.deepEqual([state.connected.length, state.failed], [1, []]);
  assert.deepEqual(encodeRecord(STATE, 7n, 3, state), golden);
  const copied = { client: Buffer.from("connected player").toString("hex") + "7".padStart(16, "0") + state.connected[0], seq: 0 };
  const later = decodeRecord(encodeRecord(STATE, 8n, 3, { failed: [copied] }), "").state;
  assert.deepEqual([later.connected, later.failed], [undefined, []]);
});

test("a client that closes does not wait for saveEvery, and loses nothing", async (t) => {
  const app = new App(t, await startNode(LONG_GRACE)), lost = [], store = memoryBucket();
  let saved;
  await app.serve({
    load: (room) => room.data = 0,
    message: (room, session) => session.send(String(++room.data)),
    save: (room) => saved = String(room.data),
  }, { store, saveEvery: 3_600_000 }).ready;
  const client = app.connect("lobby");
  await until(async () => (await readRoom(store, "lobby"))?.content); // the first commit follows the first join
  client.on("lost", (range) => lost.push(range));
  for (let i = 0; i < 3; i++) client.send("fire");
  await until(() => client.received.includes("3"));
  assert.equal(saved, "0");
  await client.close();
  assert.deepEqual([saved, lost], ["3", []]);
});
