import assert from "node:assert/strict";
import { test } from "node:test";
import { StoreMonitor } from "../../backend/commit/monitor.js";
import { allowPeeks } from "../../backend/store/peek.js";
import { RoomWriter } from "../../backend/commit/room-writer.js";
import { FencedError, checkStore } from "../../backend/store/store.js";
import { until } from "../clock.js";
import { memoryBucket } from "../node.js";
import { delay, hooked } from "../stores.js";

const ROUND_TRIP_MS = 280;

/** Lets time pass until a promise has settled. */
async function settle(promise) {
  let settled = false;
  promise.catch(() => {}).then(() => settled = true);
  await until(() => settled);
  return promise;
}

/** Returns a function that makes a writer of one room in a distant store. */
async function distantWriters(t) {
  const near = memoryBucket(new Map()), bucket = hooked(near, () => delay(ROUND_TRIP_MS)), stop = new AbortController();
  allowPeeks(bucket, async (folder, name, data, other) => ({ created: await bucket.create(folder, name, data), peeked: await near.read(folder, other) }));
  const monitor = new StoreMonitor(bucket, console);
  void monitor.run(await checkStore(near), stop.signal, () => false);
  t.after(() => stop.abort());
  return (epoch) => new RoomWriter(monitor, "5", epoch);
}

test("round trips to a distant store", async (t) => {
  const newWriter = await distantWriters(t), first = newWriter(1n), state = { name: "Lobby", content: Buffer.from("content") };
  async function expect(roundTrips, step) {
    const start = Date.now(), result = await settle(step);
    assert.equal(Math.round((Date.now() - start) / ROUND_TRIP_MS), roundTrips);
    return result;
  }
  await expect(1, first.open());
  await expect(4, first.commit(state));
  for (let i = 0; i < 3; i++) await expect(1, first.commit(state));
  const { name, content } = await expect(4, newWriter(2n).open());
  assert.deepEqual({ name, content }, state);
  await assert.rejects(settle(first.commit(state)), FencedError);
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
