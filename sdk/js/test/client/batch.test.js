import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { CLOSE, DATA, FRAGMENT, UNRELIABLE, decode, encode } from "../../codec.js";
import { join, text } from "../fake.js";

/** Returns a client that has joined, and its socket without the writes so far. @param {import("node:test").TestContext} t */
async function joined(t) {
  const { room, first } = join(t), socket = await first;
  await socket.join();
  socket.writes.length = 0;
  return { room, socket };
}

test("after the first, replies to messages that arrive together share a write, without a timer", async (t) => {
  const { room, socket } = await joined(t);
  room.on("message", (message) => room.send(message, { unreliable: String(message) === "b" }));
  ["a", "b", "c", "d"].forEach((word, i) => socket.message(i + 1, word));
  await Promise.resolve();
  assert.equal(socket.writes.length, 2);
  assert.deepEqual(socket.frames.map((f) => [f.flags, f.seq, text(f.payload)]), [[0, 1, "a"], [UNRELIABLE, 1, "b"], [0, 2, "c"], [0, 3, "d"]]);
});

test("a reply to a lone message, and any other message, is written before send returns", async (t) => {
  const { room, socket } = await joined(t);
  socket.message(1, "a burst");
  socket.message(2, "that has ended");
  await Promise.resolve();
  room.send("one");
  socket.message(3, "lone");
  room.send("two");
  room.send("three");
  assert.deepEqual(socket.frames.map((f) => text(f.payload)), ["one", "two", "three"]);
});

test("a shared write stays below 64 KiB", async (t) => {
  const { room, socket } = await joined(t), sizes = [...Array(31).fill(1006), 3 * FRAGMENT, ...Array(500).fill(1000)];
  socket.message(1, "a");
  socket.message(2, "b");
  for (const size of sizes) room.send(new Uint8Array(size));
  await Promise.resolve();
  assert.ok(Math.max(...socket.writes) < 64 << 10 && socket.writes.length < 25, String(socket.writes));
  assert.deepEqual([...new Set(socket.frames.map((f) => f.seq))], sizes.map((_, i) => i + 1));
});

test("waiting replies and the Close frame are written before the socket closes", async (t) => {
  const { room, socket } = await joined(t);
  socket.message(1, "a");
  socket.message(2, "b");
  room.send("bye", { unreliable: true });
  room.close();
  assert.deepEqual([socket.closed, ...socket.frames.map((f) => f.type)], [true, DATA, CLOSE]);
});

test("waiting replies are written when a listener exits the process", () => {
  const program = `
    import { join, text } from "${new URL("../fake.js", import.meta.url)}";
    const { room, first } = join({ after() {} }), socket = await first;
    await socket.join();
    room.on("message", (message) => {
      room.send(message);
      if (String(message) === "c") process.exit();
    });
    process.on("exit", () => {
      room.send("bye");
      console.log(socket.frames.map((f) => text(f.payload)).join());
    });
    ["a", "b", "c"].forEach((word, i) => socket.message(i + 1, word));`;
  assert.equal(execFileSync(process.execPath, ["--input-type=module", "--eval", program], { encoding: "utf8" }), "a,b,c,bye\n");
});

test("frames that share a block of memory keep their bytes", () => {
  const payloads = Array.from({ length: 300 }, (_, i) => new Uint8Array(i * 41).fill(i));
  const frames = payloads.map((payload, seq) => encode({ type: DATA, seq, payload }));
  frames.forEach((b, seq) => assert.deepEqual(decode(b.subarray(4)), { type: DATA, flags: 0, channel: 0, seq, payload: payloads[seq] }));
});
