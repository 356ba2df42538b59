// test/node/store_ownership_test.go tests the cluster's part and the Go SDK.

import assert from "node:assert/strict";
import { test } from "node:test";
import { serve } from "../../backend/backend.js";
import { StoreMonitor } from "../../backend/commit/monitor.js";
import { StoreOwnership, warnIfAppHasStore } from "../../backend/commit/ownership.js";
import { RoomWriter } from "../../backend/commit/room-writer.js";
import { checkStore } from "../../backend/store/store.js";
import { MORE_STORE_TERMS, clusterOfOffer } from "../../backend/tunnel/bodies.js";
import { FOREIGN, NodeLink, OUTDATED, SOUND, UNCHECKED } from "../../backend/tunnel/store-terms.js";
import { until } from "../clock.js";
import { memoryBucket } from "../node.js";
import { delay, hooked } from "../stores.js";

const newStore = () => new Map([["id", Buffer.from("00000007\n")]]);
const named = (files, prefix) => [...files.keys()].filter((file) => file.startsWith(prefix));
const hex = (number, digits) => number.toString(16).padStart(digits, "0");

async function pass(ms) {
  for (let left = ms; left > 0; left -= 10_000) { // `until` has a time limit
    let done = false;
    void delay(Math.min(left, 10_000)).then(() => done = true);
    await until(() => done);
  }
}

/** Keeps what the table keeps of one app, and responds as a node does. */
class Cluster {
  store = 7;
  generation = 0;
  clusterGeneration = 1;
  isDevelopment = false;
  hasTerms = true;
  hasQuorum = true;
  /** False before feature level 8. */
  keepsGeneration = true;
  faults = new Map();
  adopting = new Set();
  lastID = 0n;

  constructor(digit, overrides) {
    this.id = digit.repeat(32);
    this.incarnation = digit.repeat(32);
    Object.assign(this, overrides);
  }

  connect() {
    this.lastID++;
    const backendID = this.lastID;
    const send = (frame) => queueMicrotask(() => this.#respond(link, frame));
    const link = new NodeLink({ send, backendID, cluster: this.incarnation, moreFeatures: this.hasTerms ? MORE_STORE_TERMS : 0 });
    this.faults.set(backendID, UNCHECKED);
    return link;
  }

  #respond(link, { index, code, epoch }) {
    if (!this.hasQuorum && Number(epoch) > this.generation) return;
    if (this.keepsGeneration) this.generation = Math.max(this.generation, Number(epoch));
    this.faults.set(link.backend, code);
    if (code === SOUND) this.adopting.delete(link.backend);
    const flags = (this.isDevelopment ? 1 : 0) | (this.adopting.has(link.backend) ? 2 : 0);
    const fields = [hex(flags, 2), this.id, this.incarnation, ...[this.clusterGeneration, this.store, this.generation].map((n) => hex(n, 8))];
    const backends = [this.lastID, ...this.faults.keys()].map((id) => hex(id, 16));
    link.receive({ index, user: Buffer.from([...fields, ...backends].join(""), "hex") });
  }
}

/** Starts a backend's StoreOwnership, and waits for its first verdict. */
async function start(t, files, cluster) {
  const backend = { calls: 0, lines: [], onCall() {} };
  const note = (line) => backend.lines.push(line);
  const log = { info: note, warn: note, error: note };
  const bucket = hooked(memoryBucket(files), (...call) => {
    backend.calls++;
    return backend.onCall(...call);
  });
  const monitor = new StoreMonitor(bucket, log);
  const ownership = new StoreOwnership(bucket, monitor, log);
  t.after(() => void ownership.leave());
  await ownership.start(7);

  const link = cluster.connect();
  ownership.attach(link);
  await pass(100);
  return Object.assign(backend, {
    ownership,
    link,
    fault: () => cluster.faults.get(link.backend),
    /** Reports whether a room's write gets through. */
    async commit() {
      let isDone = false;
      monitor.create("room-1", String(Math.random()), Buffer.of(1)).then(() => isDone = true, () => {});
      await pass(10);
      return isDone;
    },
    /** Starts to load a room that the store lacks. The result's `outcome` is "waiting", "loaded" or the error. */
    load(room = "5") {
      const load = { outcome: "waiting" };
      new RoomWriter(monitor, room, 1n).openWithRetries(t.signal).then(() => load.outcome = "loaded", (error) => load.outcome = error);
      return load;
    },
    async stop() {
      await ownership.raiseLast();
      await ownership.leave();
      cluster.faults.delete(link.backend);
    },
  });
}

test("the cluster is read from an Offer as in wire/frame_test.go", () => {
  assert.equal(clusterOfOffer(Buffer.from("0102000000000000ab0000000000000000000000000000cd", "hex")), "ab0000000000000000000000000000cd");
  assert.equal(clusterOfOffer(Buffer.of(7)), undefined);
});

test("the terms are decoded as in wire/store_marks_test.go", async () => {
  const [cluster, incarnation] = ["01", "02"].map((start) => start.padEnd(32, "0"));
  const link = new NodeLink({ send() {}, cluster: incarnation, backendID: 6n, moreFeatures: MORE_STORE_TERMS });
  const terms = link.report({ fault: UNCHECKED });
  const golden = `03${cluster}${incarnation}000000030000000400000005000000000000000900000000000000060000000000000007`;
  link.receive({ index: 1, user: Buffer.from(golden, "hex") });
  assert.deepEqual(await terms, {
    isDevelopment: true, adopt: true, cluster, incarnation, clusterGeneration: 3, store: 4, generation: 5, horizon: 9n, live: [6n, 7n],
  });
});

// Proves rule 39.6.
test("another cluster changes nothing in a store until it adopts it", async (t) => {
  const files = newStore();
  await (await start(t, files, new Cluster("a"))).stop();
  assert.equal(String(files.get("cluster-0000000001")), `00000007 ${"a".repeat(32)} 1 ${"a".repeat(32)}\n`);

  const before = new Map(files);
  for (const kind of [{ store: 0 }, { isDevelopment: true }, { hasTerms: false }]) {
    const intruder = await start(t, files, new Cluster("b", kind));
    assert.equal(await intruder.commit(), false);
    assert.match(intruder.lines.join(), /belongs to another cluster, aaaaaaaaaaaa.*adopt-store 1/);
    await intruder.stop();
  }
  assert.deepEqual(files, before);

  const successor = new Cluster("b");
  const [one, two] = [await start(t, files, successor), await start(t, files, successor)];
  assert.equal(one.fault(), FOREIGN);
  successor.adopting.add(one.link.backend);
  await pass(5000);
  assert.deepEqual([one.fault(), two.fault(), await two.commit()], [SOUND, SOUND, true]);
  assert.equal((await start(t, files, new Cluster("a"))).fault(), FOREIGN);
});

// Proves rule 39.6.
test("another app of the same cluster changes nothing in a store", async (t) => {
  const files = newStore();
  await start(t, files, new Cluster("a"));
  const intruder = await start(t, files, new Cluster("a", { id: "b".repeat(32), store: 0 }));
  assert.equal(await intruder.commit(), false);
  assert.match(intruder.lines.join(), /belongs to another app.*adopt-store 1/);
  assert.equal(await (await start(t, files, new Cluster("a", { hasTerms: false }))).commit(), true);
});

// Proves rule 39.6.
test("a restored cluster takes its store from the one that it replaces", async (t) => {
  const files = newStore(), original = new Cluster("a");
  const left = await start(t, files, original);
  const restored = await start(t, files, new Cluster("a", { incarnation: "c".repeat(32), clusterGeneration: 2 }));
  assert.equal(await restored.commit(), true);
  await left.commit();
  await pass(65_000);
  assert.deepEqual([left.fault(), await left.commit(), restored.fault()], [FOREIGN, false, SOUND]);
});

// Proves rule 39.6.
test("a store without a mark belongs to the cluster whose backend of 0.8.0 uses it", async (t) => {
  const files = newStore().set(`claim-${"a".repeat(32)}-${"1".repeat(16)}`, Buffer.from("{}"));
  for (const isDevelopment of [false, true]) {
    const intruder = await start(t, files, new Cluster("b", { isDevelopment }));
    assert.equal(intruder.fault(), FOREIGN);
  }
  assert.equal((await start(t, files, new Cluster("a"))).fault(), SOUND);
  assert.equal(named(files, "claim-").length, 1);
});

test("neither a development cluster, an older node nor an app with another store marks a store", async (t) => {
  for (const kind of [{ isDevelopment: true }, { hasTerms: false }, { store: 8 }]) {
    const files = newStore(), backend = await start(t, files, new Cluster("a", kind));
    const presences = "hasTerms" in kind ? [`running-${"a".repeat(32)}-${hex(1, 16)}`] : [];
    assert.deepEqual([...files.keys()], ["id", ...presences]);
    assert.equal(backend.lines.some((line) => /not the app's store.*adopt-store/.test(line)), "store" in kind);
    assert.equal(await backend.commit(), true);
    await backend.stop();
    assert.deepEqual(named(files, "running-"), []);
  }
});

// Proves rule 39.6.
test("a backend on an older node keeps other clusters out, also after its own was recovered", async (t) => {
  const files = newStore(), backend = await start(t, files, new Cluster("a", { hasTerms: false }));
  for (const kind of [{}, { isDevelopment: true }, { hasTerms: false }]) {
    const intruder = await start(t, files, new Cluster("b", kind));
    assert.equal(await intruder.commit(), false);
    await intruder.stop();
  }

  backend.ownership.attach(new Cluster("c", { hasTerms: false }).connect());
  await pass(100);
  assert.equal(await backend.commit(), true);
  assert.deepEqual(named(files, "running-"), [`running-${"c".repeat(32)}-${hex(1, 16)}`]);
});

// Proves rule 39.6.
test("a development backend stops writing to a store that a cluster has marked", async (t) => {
  const files = newStore(), dev = await start(t, files, new Cluster("b", { isDevelopment: true }));
  await dev.commit();
  await pass(65_000);
  assert.deepEqual([await dev.commit(), named(files, "cluster-")], [true, []]);

  await start(t, files, new Cluster("a"));
  await pass(65_000);
  assert.deepEqual([dev.fault(), await dev.commit()], [FOREIGN, false]);
});

// Proves rule 39.5.
test("no mark is written below a lost mount", async (t) => {
  const files = newStore(), cluster = new Cluster("a"), backend = await start(t, files, cluster);
  await backend.commit();
  const unmounted = new Map(files);
  files.clear();
  await pass(65_000);
  assert.deepEqual([...files.keys()], []);

  for (const [name, data] of unmounted) files.set(name, data);
  await pass(3000);
  assert.equal(cluster.generation, 2);
});

// Proves rule 39.1.
test("a running backend stops writing to a store that its app has left", async (t) => {
  const cluster = new Cluster("a"), backend = await start(t, newStore(), cluster);
  await backend.commit();
  cluster.store = 8;
  await pass(65_000);
  assert.equal(await backend.commit(), false);
  cluster.store = 7;
  await pass(3000);
  assert.equal(await backend.commit(), true);
});

test("a backend without a store learns that its app has one", async () => {
  for (const [kind, count] of [[{}, 1], [{ store: 0 }, 0], [{ isDevelopment: true }, 0]]) {
    const lines = [];
    await warnIfAppHasStore(new Cluster("a", kind).connect(), { error: (line) => lines.push(line) });
    assert.equal(lines.filter((line) => line.includes("adopt-store 1")).length, count);
  }
});

// Proves rule 39.7.
test("a copy from before a stop is outdated until it is adopted", async (t) => {
  const files = newStore(), cluster = new Cluster("a");
  const first = await start(t, files, cluster);
  const copy = new Map(files);
  await first.commit();
  await first.stop();

  const stale = await start(t, copy, cluster);
  assert.deepEqual([stale.fault(), await stale.commit()], [OUTDATED, false]);
  assert.match(stale.lines.join(), /outdated copy.*adopt-store 2/);
  cluster.adopting.add(stale.link.backend);
  await pass(3000);
  assert.deepEqual([stale.fault(), await stale.commit()], [SOUND, true]);
  assert.equal((await start(t, files, cluster)).fault(), OUTDATED);
});

function replace(files, copy) {
  files.clear();
  for (const [name, data] of copy) files.set(name, data);
}

// Proves rule 39.7.
test("no room loads from a store that has gone back under a running backend, until it is adopted", async (t) => {
  for (const keepsGeneration of [true, false]) {
    const files = newStore(), cluster = new Cluster("a", { keepsGeneration });
    const backend = await start(t, files, cluster);
    const copy = new Map(files);
    await backend.commit();
    await pass(65_000);
    replace(files, copy);

    const load = backend.load();
    await pass(10);
    assert.deepEqual([backend.fault(), await backend.commit()], [OUTDATED, false]);
    await pass(10_000);
    assert.equal(load.outcome, "waiting");
    assert.deepEqual(files, copy);
    assert.match(backend.lines.join(), /outdated copy.*adopt-store 1/);

    cluster.adopting.add(backend.link.backend);
    await pass(3000);
    assert.deepEqual([backend.fault(), load.outcome], [SOUND, "loaded"]);
  }
});

// Proves rule 39.7.
test("a load remembers the generation that another backend has raised", async (t) => {
  const files = newStore(), cluster = new Cluster("a");
  const backend = await start(t, files, cluster);
  const copy = new Map(files);
  await start(t, files, cluster);
  const before = backend.load();
  await pass(10);
  replace(files, copy);
  const after = backend.load();
  await pass(3000);
  assert.deepEqual([before.outcome, after.outcome, backend.fault()], ["loaded", "waiting", OUTDATED]);
});

test("concurrent loads share a listing of the marks, and take one round trip", async (t) => {
  const backend = await start(t, newStore(), new Cluster("a"));
  backend.calls = 0;
  backend.onCall = () => delay(200);
  const loads = ["1", "2", "3"].map((room) => backend.load(room));
  await pass(300);
  assert.deepEqual(loads.map((load) => load.outcome), ["loaded", "loaded", "loaded"]);
  assert.equal(backend.calls, loads.length + 1);
});

test("neither a failed listing, a hung one nor a cleanup of the marks makes a store outdated", async (t) => {
  const files = newStore(), cluster = new Cluster("a"), backend = await start(t, files, cluster);
  const disturbNextListing = (disturb) => backend.onCall = (method, folder) => {
    if (method !== "list" || folder !== "store") return undefined;
    backend.onCall = () => {};
    return disturb();
  };

  disturbNextListing(() => Promise.reject(new Error("connection reset")));
  const retried = backend.load();
  await pass(500);
  assert.equal(retried.outcome, "waiting");
  await pass(1000);

  disturbNextListing(() => delay(5000));
  const stuck = backend.load();
  await pass(1500);
  for (const file of named(files, "cluster-")) files.delete(file);
  const later = backend.load();
  await pass(10);
  assert.deepEqual([retried.outcome, stuck.outcome, later.outcome], ["loaded", "waiting", "loaded"]);
  await pass(5000);
  assert.deepEqual([stuck.outcome, backend.fault(), cluster.generation, backend.lines], ["loaded", SOUND, 1, []]);
});

// Proves rule 39.8.
test("the generation rises once a minute while rooms commit, and an idle store sleeps", async (t) => {
  const files = newStore(), cluster = new Cluster("a");
  const backend = await start(t, files, cluster);
  for (let i = 0; i < 20; i++) {
    await backend.commit();
    await pass(10_000);
  }
  assert.equal(cluster.generation, 4);

  await pass(70_000);
  backend.calls = 0;
  await pass(200_000);
  assert.deepEqual([backend.calls, named(files, "cluster-").length], [0, 2]);
});

// Proves rule 39.8.
test("concurrent backends and a lost quorum make no store outdated", async (t) => {
  const files = newStore(), cluster = new Cluster("a");
  const backends = await Promise.all([1, 2, 3].map(() => start(t, files, cluster)));
  for (const hasQuorum of [true, false, true]) {
    cluster.hasQuorum = hasQuorum;
    for (const backend of backends) assert.equal(await backend.commit(), true);
    await pass(70_000);
  }
  assert.deepEqual(backends.flatMap((backend) => backend.lines), []);
  assert.equal(named(files, "cluster-").sort().at(-1), `cluster-${String(cluster.generation).padStart(10, "0")}`);
});

// Proves rule 39.9.
test("a store shows its running backends, and loses those that have crashed", async (t) => {
  const files = newStore(), cluster = new Cluster("a");
  const crashed = await start(t, files, cluster), running = await start(t, files, cluster);
  cluster.faults.delete(crashed.link.backend);
  await (await start(t, files, cluster)).stop();
  assert.deepEqual(named(files, "running-"), [`running-${cluster.incarnation}-${hex(running.link.backend, 16)}`]);
});

// Proves rule 39.4.
test("a deleted store/id returns from the newest mark", async (t) => {
  const files = newStore();
  await start(t, files, new Cluster("a"));
  files.delete("id");
  assert.equal(await checkStore(memoryBucket(files)), 7);
});

test("the option storeGuard is rejected with its fix", () => {
  assert.throws(() => serve({ storeGuard: "always" }, {}), /storeGuard: remove it/);
});
