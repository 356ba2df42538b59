// How far an optimistic room runs ahead of its store, in fake time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openStore } from "../../backend/backend.js";
import { DATA, ROOM_RELEASE } from "../../codec.js";
import { Link } from "../../rooms/page/link.js";
import { Room, call, handlersOf } from "../../rooms/server/rooms.js";
import { WINDOW } from "../../rooms/shared/protocol.js";
import { until } from "../clock.js";
import { memoryBucket } from "../node.js";
import { open, startRouter } from "../router.js";
import { delay } from "../stores.js";

const PAUSE_AFTER_MS = 5000, TICK_MS = 100;

class Counter extends Room {
  static optimistic = true;
  state = { count: 0 };
  view() { return this.state.count; }
  add = call(() => ++this.state.count);
}

class Clock extends Counter {
  tickEvery = TICK_MS;
  tick() { this.state.count++; }
}

async function pass(ms) {
  let hasPassed = false;
  setTimeout(() => hasPassed = true, ms);
  await until(() => hasPassed);
}

/** Runs one room with one client. Each write first awaits `store.write()`, and `store.count` is the count that it has saved. */
async function start(t, Class) {
  const bucket = memoryBucket(), store = { bucket, count: 0, write() {} };
  async function create(folder, name, data) {
    await store.write();
    const created = await bucket.create(folder, name, data), count = /"count":(\d+)/.exec(data)?.[1];
    if (created && count) store.count = Number(count);
    return created;
  }
  const { counter } = handlersOf({ counter: Class }).kinds, load = (room) => counter.load(Object.assign(room, { name: "counter" }));
  const { router, frames, receive } = startRouter({ ...counter, load }, { ...bucket, create }, { maxMessage: 1 << 20, keep: 1 << 20 });

  let seq = 0;
  const link = new Link(() => ({ send: (text) => receive({ type: DATA, seq: ++seq, payload: Buffer.from(text) }) }), {});
  frames.push = (frame) => {
    if (frame.type === DATA) queueMicrotask(() => link.receive(String(Buffer.from(frame.payload))));
    return Array.prototype.push.call(frames, frame);
  };
  receive(open);
  link.open();
  const room = router.rooms.get(2n);
  t.after(() => room.evict());
  await until(() => link.snapshot.state !== undefined);
  await pass(1);
  return { store, link, frames, room: room.api };
}

test("with a stalled store, views stop after pauseAfter, and resume with the store", async (t) => {
  const { store, link, room } = await start(t, Clock);
  let resume;
  store.write = () => new Promise((resolve) => resume = resolve);
  await pass(PAUSE_AFTER_MS - TICK_MS);
  assert.deepEqual([link.snapshot.state, store.count, room.paused], [PAUSE_AFTER_MS / TICK_MS - 1, 0, false]);

  await pass(30_000);
  const shown = link.snapshot.state;
  assert.ok(shown <= PAUSE_AFTER_MS / TICK_MS + 1 && room.paused, `${shown} ticks were shown`);

  store.write = () => {};
  resume();
  await pass(1000);
  assert.ok(link.snapshot.state >= shown + 10 && !room.paused);
  assert.equal(store.count, link.snapshot.state);
});

test("with a stalled store, a client shows the effect of at most WINDOW of its calls", async (t) => {
  const { store, link } = await start(t, Counter), results = [];
  let resume;
  store.write = () => new Promise((resolve) => resume = resolve);
  for (let i = 0; i < 3 * WINDOW; i++) void link.call("add").then((count) => results.push(count));
  await pass(30_000);
  assert.deepEqual([link.snapshot.state, results], [WINDOW, []]);

  store.write = () => {};
  resume();
  await until(() => results.length === 3 * WINDOW);
  assert.deepEqual(results, Array.from(results, (_, i) => i + 1));
});

for (const latency of [300, PAUSE_AFTER_MS - 100]) {
  test(`a healthy store that takes ${latency} ms delays no view, and is at most two commits behind`, async (t) => {
    const { store, link, room } = await start(t, Clock);
    store.write = () => delay(latency);
    for (let tick = 1; tick <= 200; tick++) {
      await pass(TICK_MS);
      assert.deepEqual([link.snapshot.state, room.paused], [tick, false]);
      assert.ok(tick - store.count <= 2 * latency / TICK_MS + 1, `tick ${tick} was shown, and ${store.count} saved`);
    }
  });
}

test("a fenced room answers no call, and leaves its backend", async (t) => {
  const { store, link, frames, room } = await start(t, Counter), results = [];
  await openStore(store.bucket, room.id, 2n);
  store.write = () => delay(300);
  void link.call("add").then((count) => results.push(count));
  await until(() => frames.some(({ type }) => type === ROOM_RELEASE));
  await pass(1000);
  assert.deepEqual([link.snapshot.state, results], [1, []]);
});
