// The twins of commitActions in commit_test.go. Each takes a bucket and its pool.

import assert from "node:assert/strict";
import { FencedError, openStore } from "../../sdk/js/backend/backend.js";
import { assumeChecked } from "../../sdk/js/backend/store/store.js";

const CROWD_SIZE = 300, REJECTED = 50, HELD = 150, FENCED = 160, MEDIUM = 170, LARGE = 180;
const SPECIAL = { [REJECTED]: "rejected", [HELD]: "held", [MEDIUM]: "m".repeat(100 << 10), [LARGE]: "l".repeat(2 << 20) };
const contentOf = (room) => SPECIAL[room] ?? `content ${room}`;
const stateOf = (text) => ({ content: Buffer.from(text) });

/** Returns the number of statements that `step` runs. */
async function statementsOf(pool, step) {
  let statements = 0;
  const count = () => statements++;
  pool.on("acquire", count);
  await step();
  pool.off("acquire", count);
  return statements;
}

export async function count(bucket, pool) {
  let creates = 0;
  const wrapper = { ...bucket, create: (...args) => (creates++, bucket.create(...args)) }, counts = [];
  for (const [room, b] of [bucket, wrapper].entries()) {
    assumeChecked(b);
    const { writer } = await openStore(b, String(room), 1n);
    await writer.commit(stateOf("first")); // which also writes the marker
    counts.push(await statementsOf(pool, () => writer.commit(stateOf("content"))));
  }
  assert.deepEqual({ counts, creates }, { counts: [1, 2], creates: 4 });
}

export async function fenced(bucket) {
  const { writer } = await openStore(bucket, "1", 1n);
  await assert.rejects(writer.commit(stateOf("held")), FencedError);
}

export async function crowd(bucket, pool) {
  assumeChecked(bucket);
  const inAllRooms = (step) => Promise.all(Array.from({ length: CROWD_SIZE }, (_, room) => step(room)));
  const open = (room, epoch) => openStore(bucket, room.toString(36), epoch);
  const opened = await inAllRooms((room) => open(room, 1n)), errors = [];
  await open(FENCED, 2n);
  await open(FENCED, 2n); // this frees the writer's next number
  let ended = 0;
  const statements = await statementsOf(pool, () => inAllRooms(async (room) => {
    await opened[room].writer.commit(stateOf(contentOf(room))).catch((error) => errors[room] = error);
    if (++ended === CROWD_SIZE - 1) await bucket.create("test", "done", Buffer.of());
  }));
  assert.ok(statements <= CROWD_SIZE / 2, `the commits took ${statements} statements`);
  assert.deepEqual(Object.keys(errors).map(Number), [REJECTED, FENCED]);
  assert.match(errors[REJECTED].message, /the test rejects/);
  assert.ok(errors[FENCED] instanceof FencedError);
  await inAllRooms(async (room) => {
    const { state } = await open(room, 3n);
    assert.ok(String(state.content ?? "") === (errors[room] ? "" : contentOf(room)), `room ${room} has other content`);
  });
}

export async function abandon(bucket) {
  for (let timeouts = 0, i = 0; timeouts < 4; i++) {
    const error = await bucket.create("room-1", `file-${i}`, Buffer.of()).then(() => assert.fail("a create did not wait for the standby"), (e) => e);
    if (error.message === "Query read timeout") timeouts++;
    else assert.match(error.message, /query the database: Query read timeout/); // the first check, on a busy machine
  }
}
