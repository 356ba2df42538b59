import assert from "node:assert/strict";
import { test } from "node:test";
import { StoreMonitor } from "../../backend/commit/monitor.js";
import { Outbox } from "../../backend/posts/outbox.js";
import { allowPeeks, createAndPeek } from "../../backend/store/peek.js";
import { RoomWriter } from "../../backend/commit/room-writer.js";
import { CLOSED_PREFIX, FencedError, checkStore } from "../../backend/store/store.js";
import { memoryBucket } from "../../backend/testing/backend.js";
import { until } from "../clock.js";
import { delay, distantPostgres, hooked } from "../stores.js";

const ROUND_TRIP_MS = 280;

/** Lets time pass until a promise has settled. */
async function settle(promise) {
  let settled = false;
  promise.catch(() => {}).then(() => settled = true);
  await until(() => settled);
  return promise;
}

/** Returns a function that makes a writer of one room in a distant store. */
async function distantWriters(t, { near = memoryBucket(), bucket = distantPostgres(near, ROUND_TRIP_MS) } = {}) {
  const monitor = new StoreMonitor(bucket, console), stop = new AbortController();
  void monitor.run(await checkStore(near), stop.signal, () => false);
  t.after(() => stop.abort());
  return (epoch) => new RoomWriter(monitor, "5", epoch);
}

async function expect(roundTrips, step) {
  const start = Date.now(), result = await settle(step);
  assert.equal(Math.round((Date.now() - start) / ROUND_TRIP_MS), roundTrips);
  return result;
}

const STORES = {
  PostgreSQL: { wrap: (near) => distantPostgres(near, ROUND_TRIP_MS), firstCommit: 2, commit: 1, load: 2 },
  "any other bucket": { wrap: (near) => hooked(near, () => delay(ROUND_TRIP_MS)), firstCommit: 5, commit: 2, load: 5 },
};

for (const [store, { wrap, firstCommit, commit, load }] of Object.entries(STORES)) {
  test(`round trips to ${store}`, async (t) => {
    const near = memoryBucket(), newWriter = await distantWriters(t, { near, bucket: wrap(near) });
    const first = newWriter(1n), state = { name: "Lobby", content: Buffer.from("content") };
    await expect(1, first.open());
    await expect(firstCommit, first.commit(state));
    for (let i = 0; i < 3; i++) await expect(commit, first.commit(state));
    for (const roundTrips of [load, load + 1]) { // the second load finds the seal of the first
      const { name, content } = await expect(roundTrips, newWriter(2n).open());
      assert.deepEqual({ name, content }, state);
    }
    await assert.rejects(settle(first.commit(state)), FencedError);
  });
}

for (const [call, wanted] of [["list", "room-5"], ["read", "room-5,0000000000000002"]]) {
  test(`a load does not bypass a wrapper that replaces only ${call}`, async (t) => {
    const near = memoryBucket(), inner = distantPostgres(near, ROUND_TRIP_MS), calls = [];
    const bucket = { ...inner, [call]: (...args) => (calls.push(String(args)), inner[call](...args)) };
    const newWriter = await distantWriters(t, { near, bucket });
    await settle(newWriter(1n).commit({ content: Buffer.from("content") }));
    calls.length = 0;
    await settle(newWriter(2n).open());
    assert.ok(calls.includes(wanted), String(calls));
  });
}

test("a store that is replaced after a new room's load gets no state", async (t) => {
  const near = memoryBucket(), writer = (await distantWriters(t, { near }))(1n);
  await settle(writer.open());
  await near.delete("store", "id");
  await near.create("store", "id", Buffer.from(`${CLOSED_PREFIX}moved`));
  await assert.rejects(settle(writer.commit({ content: Buffer.from("lost") })), /the store is not for backends/);
  assert.deepEqual(await near.list("room-5"), ["0000000000000001"]);
});

test("a seal with unsent posts does not ask for a listing, which could put them into a log", async (t) => {
  const near = memoryBucket(), bucket = { ...near, create: (...args) => near.create(...args) }, asked = [];
  allowPeeks(bucket, async (folder, name, data, other, extras) => {
    if (extras?.looksAfter) asked.push(data.includes("secret"));
    return createAndPeek(near, folder, name, data, other, extras);
  });
  const newWriter = await distantWriters(t, { near, bucket }), outbox = new Outbox();
  outbox.add("other", Buffer.from("secret"), 1n);
  await settle(newWriter(1n).delete({ outbox: outbox.snapshot("5") }));
  assert.equal((await settle(newWriter(2n).open())).outbox.posts.length, 1);
  assert.deepEqual(asked, [false]);
});

for (const laterOpens of [0, 1, 2]) {
  test(`a first commit finds a room that was stored meanwhile, and opened ${laterOpens} more times`, async (t) => {
    const newWriter = await distantWriters(t), late = newWriter(2n);
    await settle(late.open());
    await settle(newWriter(1n).commit({ content: Buffer.from("kept") }));
    for (let i = 0; i < laterOpens; i++) await settle(newWriter(1n).open());
    await settle(delay(10_000)); // for the deletions
    await assert.rejects(settle(late.commit({ content: Buffer.from("lost") })), /another backend has stored the room/);
    assert.equal(String((await settle(newWriter(3n).open())).content), "kept");
  });
}
