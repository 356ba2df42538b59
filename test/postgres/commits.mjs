// The twins of commitActions in commit_test.go, and the actions that only JavaScript has. Each takes a bucket and its pool.

import assert from "node:assert/strict";
import { FencedError, openStore, postgresBucket } from "../../sdk/js/backend/backend.js";
import { StoreMonitor } from "../../sdk/js/backend/commit/monitor.js";
import { RoomWriter } from "../../sdk/js/backend/commit/room-writer.js";
import { createAndPeek } from "../../sdk/js/backend/store/peek.js";
import { assumeChecked, checkStore } from "../../sdk/js/backend/store/store.js";

const CROWD_SIZE = 300, REJECTED = 50, HELD = 150, FENCED = 160, MEDIUM = 170, LARGE = 180;
/** The epoch whose bytes spell "held". */
const HELD_EPOCH = 0x68656c64n;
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

export async function overtaken(bucket) {
  assumeChecked(bucket);
  await assert.rejects(openStore(bucket, "1", HELD_EPOCH), FencedError);
}

/** Returns the statements of a new room's load, of its first commit, and of its next load. It leaves out those in the background. */
async function countOpens(bucket, pool) {
  const monitor = new StoreMonitor(bucket, console), stop = new AbortController(), state = { name: "Lobby", content: Buffer.from("\0content") };
  void monitor.run(await checkStore(bucket), stop.signal, () => false);
  const first = new RoomWriter(monitor, "1", 1n), second = new RoomWriter(monitor, "1", 2n), counts = [];
  for (const { cleaner } of [first, second]) Object.assign(cleaner, { createInBackground() {}, delete() {} });

  counts.push(await statementsOf(pool, () => first.open()), await statementsOf(pool, () => first.commit(state)));
  counts.push(await statementsOf(pool, async () => {
    const { name, content } = await second.open();
    assert.deepEqual({ name, content }, state);
  }));
  await assert.rejects(first.commit(state), FencedError);
  stop.abort();
  return counts;
}

export async function opens(bucket, pool) {
  const prefix = `${bucket.location} it's \\ é $1`, adapter = { query: (text, values) => (assert.doesNotMatch(text, /^BEGIN/), pool.query(text, values)) };
  assert.deepEqual(await countOpens(postgresBucket(pool, { prefix }), pool), [1, 2, 2]);
  assert.deepEqual(await countOpens(postgresBucket(adapter, { prefix: `${prefix} adapter` }), pool), [1, 3, 3]);

  // A store's move relies on the seal being visible before the backend reads store/id.
  const { after } = await createAndPeek(bucket, "room-1", "watched", Buffer.of(), "", { looksAfter: true });
  assert.deepEqual(after.files.sort(), ["committed", "watched"]);
}

export async function crowd(bucket, pool) {
  assumeChecked(bucket);
  const inAllRooms = (step) => Promise.all(Array.from({ length: CROWD_SIZE }, (_, room) => step(room)));
  const open = (room, epoch) => openStore(bucket, room.toString(36), epoch);
  const opened = [], errors = [];
  const opening = await statementsOf(pool, () => inAllRooms(async (room) => opened[room] = await open(room, 1n)));
  assert.ok(opening <= CROWD_SIZE / 10, `the opens took ${opening} statements`);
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
