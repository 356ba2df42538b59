import assert from "node:assert/strict";
import { test } from "node:test";
import { HEARTBEAT, HEARTBEAT_ACK } from "../../codec.js";
import { join } from "../fake.js";

async function joinAndWatch(t) {
  const joined = join(t), socket = await joined.first, reasons = [];
  joined.room.on("waiting", (reason) => reasons.push(reason));
  await socket.join();
  return { ...joined, socket, reasons };
}

test("a waiting room has a reason, and its status stays connected", async (t) => {
  const { room, socket, events, reasons } = await joinAndWatch(t);
  for (const size of [0, 1, 1, 2, 3, 4, 5, 6, 99]) socket.say({ type: HEARTBEAT, seq: 7, size });
  assert.deepEqual([room.status, room.waiting], ["connected", "unknown"]);
  socket.say({ type: HEARTBEAT });
  assert.deepEqual(reasons, ["no-backend", "silent-backend", "moving", "no-quorum", "no-link", "loading", "unknown", undefined]);
  assert.deepEqual(events, [["status", "connected", undefined]]);
  const reply = await socket.frame();
  assert.deepEqual([reply.type, reply.seq], [HEARTBEAT_ACK, 7]);
});

test("the reasons that a backend reports have names", async (t) => {
  const { socket, reasons } = await joinAndWatch(t);
  for (const size of [8, 9, 10, 11]) socket.say({ type: HEARTBEAT, size });
  assert.deepEqual(reasons, ["slow-store", "no-lease", "congested", "slow-handler"]);
});

test("a wait ends with the next connection, and silently with the room", async (t) => {
  const { node, room, socket, reasons } = await joinAndWatch(t), opened = node.socket();
  socket.say({ type: HEARTBEAT, size: 4 });
  socket.end();
  assert.equal(room.waiting, "no-quorum");
  const next = await opened;
  await next.join();
  next.say({ type: HEARTBEAT, size: 1 });
  await room.close();
  assert.deepEqual([room.waiting, reasons], [undefined, ["no-quorum", undefined, "no-backend"]]);
});
