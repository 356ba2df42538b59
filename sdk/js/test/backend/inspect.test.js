// sdk/store/inspect_test.go reads each kind of room with both SDKs. These tests add a writer that runs meanwhile.

import assert from "node:assert/strict";
import { test } from "node:test";
import { FencedError, openStore, readRoom } from "../../backend/backend.js";
import { PADDING, ropes, unpadded } from "../stores.js";
/** @import { Bucket } from "../../backend/backend.js" */

/** Returns a bucket with one folder. @returns {Bucket} */
function memoryBucket() {
  const files = new Map();
  return {
    create: async (_, name, data) => !files.has(name) && Boolean(files.set(name, data)),
    read: async (_, name) => files.get(name),
    list: async () => [...files.keys()],
    delete: async (_, name) => void files.delete(name),
  };
}

/** Returns a view of a bucket that runs `before` ahead of each call. @param {Bucket} bucket @param {() => Promise<void>} before @returns {Bucket} */
function interrupted(bucket, before) {
  return {
    create: () => assert.fail("the reader has created a file"),
    delete: () => assert.fail("the reader has deleted a file"),
    read: (folder, name) => before().then(() => bucket.read(folder, name)),
    list: (folder) => before().then(() => bucket.list(folder)),
  };
}

test("readRoom keeps up with a fast writer", async () => {
  for (const commitsPerCall of [1, 2, 3, 50]) {
    const bucket = memoryBucket(), { writer } = await openStore(bucket, "1", 1n);
    let count = 0;
    const room = await readRoom(interrupted(bucket, async () => {
      for (let i = 0; i < commitsPerCall; i++) await writer.commit({ content: Buffer.from(String(++count)) });
    }), "1");
    assert.ok(Number(room?.content) >= commitsPerCall);
  }
});

test("a distant readRoom keeps up with a fast writer that compacts often", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  for (const commitsPerCall of [1, 2, 3, 4, 5, 50]) {
    const bucket = memoryBucket(), { writer } = await openStore(bucket, "1", 1n), encode = ropes();
    let count = 0;
    const room = await readRoom(interrupted(bucket, async () => {
      for (let i = 0; i < commitsPerCall; i++) {
        await writer.commit({ content: encode(String(++count)) });
        t.mock.timers.tick(300 / commitsPerCall);
      }
    }), "1");
    assert.ok(String(room?.content).startsWith(PADDING) && Number(unpadded(room?.content)) >= commitsPerCall);
  }
});

test("readRoom skips the record of a fenced writer", async () => {
  const bucket = memoryBucket(), { writer: stale } = await openStore(bucket, "1", 1n);
  await stale.commit({ content: Buffer.from("committed") });
  await openStore(bucket, "1", 2n);
  let calls = 0;
  const room = await readRoom(interrupted(bucket, async () => {
    if (++calls !== 2) return;
    await openStore(bucket, "1", 3n);
    await assert.rejects(stale.commit({ content: Buffer.from("stale") }), FencedError);
  }), "1");
  assert.deepEqual(room, { id: "1", epoch: 3n, content: Buffer.from("committed"), deleted: false });
});
