import assert from "node:assert/strict";
import { test } from "node:test";
import { BATCH } from "../../client/limits.js";
import { ACK, FRAGMENT, REPEAT } from "../../codec.js";
import { countArrayWork } from "../array-work.js";
import { join, text } from "../fake.js";

const COUNT = 1000, words = Array.from({ length: COUNT }, (_, i) => `word ${i}`);

/** Returns a client that has queued the messages, and then joined. */
async function joinedWith(t, messages) {
  const { room, first } = join(t), socket = await first;
  for (const message of messages) room.send(message);
  await socket.join();
  return { room, socket };
}

test("queued and resent messages share writes, and the last one does not wait", async (t) => {
  const { socket } = await joinedWith(t, words);
  assert.deepEqual(socket.frames.splice(0).map((f) => text(f.payload)), words);
  assert.equal(socket.writes.splice(0).length, 2 + Math.ceil(COUNT / BATCH)); // with Connect and a heartbeat

  socket.say({ type: REPEAT, seq: 101 });
  assert.deepEqual(socket.frames.map((f) => text(f.payload)), words.slice(100));
  assert.equal(socket.writes.length, Math.ceil((COUNT - 100) / BATCH));
});

test("a write of queued messages stays below 64 KiB", async (t) => {
  const sizes = [...Array(31).fill(1006), 3 * FRAGMENT + 1, 0, ...Array(100).fill(1006)];
  const { socket } = await joinedWith(t, sizes.map((size) => new Uint8Array(size)));
  assert.ok(Math.max(...socket.writes) < 64 << 10, String(socket.writes));
  assert.deepEqual([...new Set(socket.frames.map((f) => f.seq))], sizes.map((_, i) => i + 1));
});

test("acknowledgements of a long queue take linear time", async (t) => {
  const { room, socket } = await joinedWith(t, words);
  const work = countArrayWork(() => {
    for (let seq = 1; seq <= COUNT; seq++) socket.say({ type: ACK, seq });
  });
  assert.equal(room.buffered, 0);
  assert.ok(work <= COUNT, `${work} items`);
});

test("reading a long queue of unread messages takes linear time", async (t) => {
  const { room, socket } = await joinedWith(t, []), read = [];
  words.forEach((word, i) => socket.message(i + 1, word));
  let deliver;
  const { mock } = t.mock.method(globalThis, "queueMicrotask", (task) => deliver = task);
  room.on("message", (message) => read.push(String(message)));
  mock.restore();

  const work = countArrayWork(deliver);
  assert.deepEqual(read, words);
  assert.ok(work <= COUNT, `${work} items`);
});
