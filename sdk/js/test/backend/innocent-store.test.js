// A store that is slow, asleep or cleaned up has not failed.

import assert from "node:assert/strict";
import { cpSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { directoryBucket } from "../../backend/backend.js";
import { FAILED, StoreMonitor } from "../../backend/commit/monitor.js";
import { RoomWriter } from "../../backend/commit/room-writer.js";
import { checkStore } from "../../backend/store/store.js";
import { delay, hooked, pool, tempDir } from "../stores.js";

const quiet = { info() {}, warn() {}, error() {} }, content = { content: Buffer.from("a") };

describe("with fake time", () => {
  const onlyID = { create: async () => true, read: async () => Buffer.from("00000007\n"), list: async () => [], delete: async () => {} };

  function start(t, before, hasRooms) {
    const errors = [], stop = new AbortController(), timers = new Set();
    let now = 0;
    const add = (repeats) => (run, ms) => {
      const timer = { run, ms, repeats, at: now + ms, unref: () => timer };
      timers.add(timer);
      return timer;
    };
    // t.mock would record each call, which takes seconds.
    const real = { setTimeout, setInterval, clearInterval };
    Object.assign(globalThis, { setTimeout: add(false), setInterval: add(true), clearInterval: (timer) => timers.delete(timer) });
    performance.now = () => now;
    t.after(() => {
      stop.abort();
      Object.assign(globalThis, real);
      delete performance.now;
    });
    const monitor = new StoreMonitor(hooked(onlyID, before), { ...quiet, error: (text) => errors.push(text) });
    void monitor.run(7, stop.signal, hasRooms);
    async function pass(ms) {
      for (const end = now + ms; now < end;) {
        await turn();
        now += 50;
        for (const timer of [...timers].filter(({ at }) => at <= now)) {
          timer.at += timer.ms;
          if (!timer.repeats) timers.delete(timer);
          timer.run();
        }
      }
      await turn();
    }
    return { monitor, errors, pass };
  }

  for (const [rooms, connections, latency] of [[50, 10, 500], [90, 2, 200], [300, 10, 500], [1, 10, 3000], [20, 10, 5000]]) {
    test(`${rooms} rooms on ${connections} connections with ${latency} ms for each call leave the backend healthy`, async (t) => {
      const { monitor, errors, pass } = start(t, pool(connections, () => latency));
      const commits = { checked: 0, unchecked: 0 };
      for (const [name, bucket] of [["checked", monitor], ["unchecked", hooked(onlyID, pool(connections, () => latency))]]) {
        const commit = () => bucket.create("room-1", "1").then(() => bucket.read("room-1", "1")).then(() => commits[name]++).then(commit);
        for (let i = 0; i < rooms; i++) void commit();
      }
      await pass(100_000);
      assert.deepEqual(errors, []);
      assert(commits.checked >= 0.9 * commits.unchecked, JSON.stringify(commits));
    });
  }

  for (const [name, fail] of [["refused", () => Promise.reject(new Error("read-only"))], ["hung", () => new Promise(() => {})]]) {
    test(`reads that succeed do not hide ${name} writes`, async (t) => {
      const { monitor, pass } = start(t, (operation) => operation === "create" ? fail() : delay(50));
      const read = () => monitor.read("room-2", "1").then(read);
      void read();
      monitor.create("room-1", "1").catch(() => {});
      await pass(9000);
      assert.equal(monitor.health, FAILED);
    });
  }

  for (const ms of [900, 3000, 5000]) {
    test(`errors that take ${ms} ms fail the store in time`, async (t) => {
      let isDown = false;
      const { monitor, pass } = start(t, () => isDown && delay(ms).then(() => Promise.reject(new Error("timeout"))));
      await pass(100);
      await monitor.read("room-1", "1");
      isDown = true;
      await pass(8500);
      assert.equal(monitor.health, FAILED);
    });
  }

  const WRITE_PROBE = Buffer.from("fffffffffffffffe0000000000000001", "hex");

  test("a spare does not look healthy while its store hangs", async (t) => {
    const { monitor, pass } = start(t, () => new Promise(() => {}), () => false);
    await pass(5050);
    void monitor.findRooms(WRITE_PROBE);
    await pass(6000); // the probe's slow call starts a check
    for (let seconds = 0; seconds < 20; seconds++) {
      await pass(1000);
      assert.notEqual(monitor.health, 0);
    }
  });

  test("a backend without rooms lets its store sleep, and waits for it to wake up", async (t) => {
    let calls = 0, hasRooms = true, waking;
    const { monitor, errors, pass } = start(t, () => ++calls && waking, () => hasRooms);
    await pass(5500);
    assert.equal(calls, 5);
    hasRooms = false;
    await pass(120_000);
    assert.equal(calls, 5);
    await monitor.findRooms(WRITE_PROBE);
    await pass(5000);
    assert.equal(calls, 10); // the store's ID, and two files that are created and deleted

    waking = delay(5000);
    hasRooms = true;
    await Promise.all([monitor.confirmID("2"), pass(8000)]);
    assert.deepEqual(errors, []);
  });
});

describe("the store's identity", () => {
  /** Starts a backend's use of a directory, without a node. */
  async function start(t, dir = tempDir(t), bucket = directoryBucket(dir)) {
    const monitor = new StoreMonitor(bucket, quiet), id = await checkStore(monitor);
    void monitor.run(id, AbortSignal.abort());
    const remove = (path) => rmSync(join(dir, path), { recursive: true });
    async function open(room, epoch) {
      const writer = new RoomWriter(monitor, room, epoch);
      await writer.open();
      return writer;
    }
    async function commit(room, epoch) {
      const writer = await open(room, epoch);
      await writer.commit(content);
      await writer.cleaner.drain();
      return writer;
    }
    function mount(other) {
      remove(".");
      mkdirSync(dir);
      cpSync(other, dir, { recursive: true });
    }
    return { id, dir, monitor, open, commit, remove, mount };
  }

  for (const [name, cleanUp] of Object.entries({
    "with a room of its own": (backend) => backend.commit("2", 1n).then(() => backend.remove("store")),
    "with another backend's room": async (backend, t) => (await start(t, backend.dir)).commit("2", 1n).then(() => backend.remove("store")),
    "before the first room": (backend) => backend.remove("store/id"),
  })) {
    test(`a backend writes a deleted ID again, ${name}`, async (t) => {
      const backend = await start(t);
      await cleanUp(backend, t);
      await backend.commit("3", 2n);
      assert.equal((await start(t, backend.dir)).id, backend.id);
    });
  }

  test("a backend accepts a new ID in its intact store", async (t) => {
    const backend = await start(t), spare = await start(t, backend.dir);
    await backend.commit("2", 1n);
    backend.remove("store/id");
    assert.notEqual((await start(t, backend.dir)).id, backend.id);
    await backend.commit("3", 2n);
    await spare.commit("2", 3n);
    await spare.commit("4", 3n);
  });

  test("a running backend says why its store is closed", async (t) => {
    const backend = await start(t);
    writeFileSync(join(backend.dir, "store", "id"), "not for backends: it has moved\n");
    await assert.rejects(backend.open("2", 1n), /the store is not for backends: it has moved$/);
  });

  test("commits below a lost mount do not make it the store", async (t) => {
    const backend = await start(t), running = await backend.commit("2", 1n), loading = await backend.open("3", 1n);
    backend.mount(tempDir(t));
    for (const writer of [running, loading, running, loading]) await assert.rejects(writer.commit(content));
    for (const room of ["2", "3", "4"]) await assert.rejects(backend.open(room, 9n), /store\/id is missing or has changed/);
  });

  test("a deleted room counts for the node only if it was released", async (t) => {
    const backend = await start(t);
    await (await backend.commit("2", 5n)).delete(Buffer.alloc(0));
    for (const [asked, want] of [[0n, 5n], [5n, 0n]]) {
      const list = Buffer.from(BigUint64Array.of(2n, asked).buffer).swap64();
      assert.equal((await backend.monitor.findRooms(list)).readBigUInt64BE(8), want);
    }
  });

  test("another store with a room of the same name is not accepted", async (t) => {
    const backend = await start(t), other = await start(t);
    await other.commit("2", 1n);
    const running = await backend.commit("2", 5n);
    backend.mount(other.dir);
    await assert.rejects(running.commit(content));
    for (const room of ["2", "3"]) await assert.rejects(backend.open(room, 9n), /store\/id is missing or has changed/);
  });
});
