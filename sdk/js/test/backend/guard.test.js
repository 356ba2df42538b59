// slow/guard.test.js has real clusters, and test/node/store_guard_test.go the Go SDK.

import assert from "node:assert/strict";
import { test } from "node:test";
import { MAKES_NO_CLAIM, StoreGuard, StoreInUseError } from "../../backend/commit/guard.js";
import { IS_DIRECTORY } from "../../backend/store/buckets.js";
import { clusterOfOffer } from "../../backend/tunnel/bodies.js";
import { DATA, ROOM_ACCEPT } from "../../codec.js";
import { until } from "../clock.js";
import { memoryBucket } from "../node.js";
import { open, startRouter } from "../router.js";
import { delay, hooked } from "../stores.js";

const PRODUCTION = "a".repeat(32), STAGING = "b".repeat(32);
const hang = () => new Promise(() => {});
const newStore = () => new Map([["id", Buffer.from("00000007\n")]]);
const claimsIn = (files) => [...files.keys()].filter((file) => file.startsWith("claim-"));

async function pass(ms) {
  let done = false;
  void delay(ms).then(() => done = true);
  await until(() => done);
}

/** Returns a backend's guard, with the state that the guard sees. `fault` runs ahead of each call. */
function newBackend(files, { mode = "always", marks, ...state } = {}) {
  const backend = { leased: true, busy: true, fault() {}, calls: [], lines: [], ...state };
  const bucket = hooked(memoryBucket(files), (operation) => (backend.calls.push(operation), backend.fault(operation)));
  const note = (line) => backend.lines.push(line);
  backend.guard = new StoreGuard({ ...bucket, ...marks }, mode || undefined, {
    storeID: () => 7, hasLease: () => backend.leased, hasRooms: () => backend.busy,
  }, { info: note, warn: note, error: note });
  return backend;
}

/** Lets a backend enter a cluster, and returns it with the `error` and the time that this `took`. */
async function enter(backend, cluster) {
  const start = performance.now();
  backend.took = undefined;
  void backend.guard.enter(cluster).catch((error) => backend.error = error).then(() => backend.took = performance.now() - start);
  await until(() => backend.took !== undefined);
  return backend;
}

const start = (files, cluster, options) => enter(newBackend(files, options), cluster);

test("the cluster is read from an Offer as in wire/frame_test.go", () => {
  assert.equal(clusterOfOffer(Buffer.from("0102000000000000ab0000000000000000000000000000cd", "hex")), "ab0000000000000000000000000000cd");
  assert.equal(clusterOfOffer(Buffer.of(7)), undefined);
});

for (const [first, second] of [[PRODUCTION, STAGING], [STAGING, PRODUCTION]]) {
  test(`the backends of cluster ${second[0]} are rejected while ${first[0]} is live, and leave the store as it was`, async () => {
    const files = newStore(), live = await start(files, first), before = new Map(files);
    const others = [newBackend(files), newBackend(files), newBackend(files, { marks: { [MAKES_NO_CLAIM]: true } })];
    others.forEach((other, i) => void delay(400 * i).then(() => other.guard.enter(second)).catch((error) => other.error = error));
    await until(() => others.every(({ error }) => error));
    for (const { error, calls } of others) {
      assert(error instanceof StoreInUseError);
      assert.match(error.message, new RegExp(`serves the cluster ${first.slice(0, 12)}, .* is ${second.slice(0, 12)}.*a store of its own`));
      assert(!calls.includes("create"));
    }
    assert.deepEqual(files, before);
    assert.deepEqual(live.lines, []);
  });
}

test("a distant cluster responds in time", async () => {
  const files = newStore();
  await start(files, PRODUCTION, { fault: () => delay(1500) });
  await pass(10_000);
  assert((await start(files, STAGING)).error instanceof StoreInUseError);
});

test("a room makes no call to the store before the admission, and none after a rejection", async (t) => {
  for (const isAdmitted of [true, false]) {
    const calls = [], handlers = { load: (room) => room.data = "", message: (room) => room.data += "x", save: (room) => room.data };
    const { router, frames, receive } = startRouter(handlers, hooked(memoryBucket(), (operation) => void calls.push(operation)));
    t.after(() => router.rooms.forEach((room) => room.evict()));
    router.store.holdUntil(delay(3000).then(() => isAdmitted || Promise.reject(new StoreInUseError())));
    receive(open, { type: DATA, seq: 1, payload: Buffer.of(1) });
    await pass(2900);
    assert.deepEqual(calls, []);
    await pass(20_000);
    assert.equal(calls.includes("create"), isAdmitted);
    assert.equal(calls.length > 0, isAdmitted);
    assert.equal(frames.some(({ type }) => type === ROOM_ACCEPT), isAdmitted);
  }
});

test("a backend of the same cluster starts immediately, even next to an intruder", async () => {
  const files = newStore(), first = await start(files, PRODUCTION);
  files.set(`claim-${STAGING}-${"1".repeat(16)}`, Buffer.from("{}"));
  const second = await start(files, PRODUCTION);
  await pass(10_000);
  assert.deepEqual([first.error, second.error, second.took], [undefined, undefined, 0]);
  assert.match(second.lines.join(), /the cluster bbbbbbbbbbbb has claimed the store too/);
});

test("a successor does not wait for backends that have stopped, or lost their cluster minutes ago", async () => {
  const files = newStore(), stopped = await start(files, PRODUCTION), orphan = await start(files, PRODUCTION);
  void stopped.guard.leave();
  orphan.leased = false;
  for (let minute = 0; minute < 6; minute++) await pass(60_000);
  const successor = await start(files, STAGING);
  assert.deepEqual([successor.error, successor.took, successor.lines], [undefined, 0, []]);
});

for (const mode of ["always", "active"]) {
  test(`an outage of the nodes admits no other cluster with the mode ${mode}`, async () => {
    const files = newStore(), live = await start(files, PRODUCTION, { mode }), other = newBackend(files);
    live.leased = live.busy = false;
    void other.guard.enter(STAGING).then(() => other.error = "admitted", (error) => other.error = error);
    for (let minute = 0; minute < 4; minute++) await pass(60_000);
    assert.equal(other.error, undefined);
    assert.equal(other.lines.length, 1);
    assert.match(other.lines[0], /has lost its cluster, aaaaaaaaaaaa.*stop that backend/);
    live.leased = live.busy = true;
    await until(() => other.error);
    assert(other.error instanceof StoreInUseError);
  });
}

test("backends that wait for a detached one do not hide its responses from each other", async () => {
  const files = newStore(), live = await start(files, PRODUCTION), admitted = [];
  live.leased = false;
  for (let i = 0; i < 6; i++) void delay(2000 + 13 * i).then(() => newBackend(files).guard.enter(STAGING)).then(() => admitted.push(i));
  await pass(60_000);
  assert.deepEqual(admitted, []);
});

test("the claim of a dead intruder does not admit its cluster again", async () => {
  const files = newStore(), live = await start(files, PRODUCTION);
  live.fault = () => Promise.reject(new Error("injected"));
  const intruder = await start(files, STAGING);
  live.fault = () => {};
  await pass(60_000);
  assert.equal(live.lines.length, 1);
  intruder.fault = hang;
  live.fault = () => Promise.reject(new Error("injected"));
  await pass(2000);
  live.fault = () => {};
  await pass(15_000);
  assert((await start(files, STAGING)).error instanceof StoreInUseError);
});

test("backends that follow their cluster through a recovery do not reject each other", async () => {
  const files = newStore(), backends = [await start(files, PRODUCTION), await start(files, PRODUCTION)];
  backends[1].leased = false;
  void delay(5000).then(() => {
    backends[1].leased = true;
    return backends[1].guard.enter(STAGING);
  }).catch((error) => backends[1].error = error);
  await enter(backends[0], STAGING);
  await pass(20_000);
  assert.deepEqual(backends.flatMap(({ error, lines }) => [error, ...lines.filter((line) => !line.includes("has lost its cluster"))]), [undefined, undefined]);
  assert(backends[0].took < 6000);
  assert.deepEqual(claimsIn(files).map((file) => file[6]), ["b", "b"]);
});

test("a claim in a copy of the store, or a corrupt one, delays only the first backend", async () => {
  const files = newStore();
  await start(files, PRODUCTION);
  const copy = new Map(files).set(`claim-${PRODUCTION}-${"1".repeat(16)}`, Buffer.from("null")), first = await start(copy, STAGING);
  assert.deepEqual([first.error, first.took], [undefined, 10_000]);
  assert.match(first.lines.join(), /does not respond, so this cluster takes it over/);
  void first.guard.leave();
  await pass(1);
  assert.deepEqual([...copy.keys()], ["id"]);
});

test("a successor does not wait for a process that has exited on its own machine", async () => {
  for (const [change, took] of [[{}, 0], [{ machine: "elsewhere" }, 10_000]]) {
    const files = newStore(), crashed = await start(files, PRODUCTION), [file] = claimsIn(files);
    crashed.fault = hang;
    files.set(file, Buffer.from(JSON.stringify({ ...JSON.parse(files.get(file)), pid: 2 ** 31 - 1, ...change })));
    const successor = await start(files, STAGING);
    assert.deepEqual([successor.error, successor.took], [undefined, took]);
  }
});

for (const [name, fault] of Object.entries({ fails: () => Promise.reject(new Error("injected")), hangs: hang })) {
  test(`a store that ${name} admits nobody, and its cluster guards it again afterwards`, async () => {
    const files = newStore(), live = await start(files, PRODUCTION), other = newBackend(files, { fault });
    live.fault = fault;
    void other.guard.enter(STAGING).then(() => other.error = "admitted", (error) => other.error = error);
    await pass(60_000);
    assert.equal(other.error, undefined);
    live.fault = () => {};
    await pass(11_000);
    other.fault = () => {};
    await until(() => other.error);
    assert(other.error instanceof StoreInUseError);
    assert.deepEqual(live.lines, []);
  });
}

test("a cluster writes its claim again after a failover has lost it, but not below a lost mount", async () => {
  const files = newStore();
  await start(files, PRODUCTION);
  const before = new Map(files);
  files.clear();
  await pass(5000);
  assert.equal(files.size, 0);
  files.set("id", before.get("id"));
  await pass(1000);
  assert.deepEqual(files, before);
});

test("a guard only reads, and by default lets an idle database sleep", async () => {
  for (const [options, reads] of [
    [{ mode: "", busy: true }, 10], [{ mode: "", busy: false }, 0], [{ mode: "always", busy: false }, 10],
    [{ mode: "", busy: false, marks: { [IS_DIRECTORY]: true } }, 10], [{ mode: "active", busy: false, marks: { [IS_DIRECTORY]: true } }, 0],
  ]) {
    const backend = await start(newStore(), PRODUCTION, options);
    backend.calls.length = 0;
    await pass(10_500);
    assert.deepEqual(backend.calls, Array(reads).fill("read"));
  }
});

test("the claims of crashed backends do not pile up", async () => {
  const files = newStore();
  for (let i = 0; i < 10; i++) {
    const backend = await start(files, PRODUCTION);
    await pass(11_000);
    backend.fault = hang;
  }
  assert.equal(claimsIn(files).length, 1);
});

test("test kits can share a store", async () => {
  const files = newStore(), marks = { [MAKES_NO_CLAIM]: true };
  await start(files, PRODUCTION, { marks });
  assert.equal((await start(files, STAGING, { marks })).error, undefined);
  assert.deepEqual([...files.keys()], ["id"]);
});
