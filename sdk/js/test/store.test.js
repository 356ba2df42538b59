import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { FencedError, directoryBucket, openStore } from "../backend/backend.js";
import { sign } from "../backend/buckets.js";
import { App, startNode, until } from "./node.js";

const node = await startNode("--grace=25s");
const root = mkdtempSync(join(tmpdir(), "trunkline-store-"));
after(() => rmSync(root, { recursive: true }));
const newDirectory = () => directoryBucket(mkdtempSync(join(root, "app-")));
const stored = async (bucket) => String((await openStore(bucket, "5", 2n ** 64n - 1n)).state.content);

function memoryBucket(files = new Map()) {
  return {
    create: async (_, name, data) => !files.has(name) && Boolean(files.set(name, data)),
    read: async (_, name) => files.get(name),
    list: async () => [...files.keys()],
    delete: async (_, name) => files.delete(name),
  };
}

/** Handlers that append each message to the room's content. */
const appending = {
  load: (room) => room.data = String(room.saved ?? ""),
  message(room, _, message) {
    room.data += message;
    if (String(message) === "!") throw new Error("bad message");
  },
  save: (room) => room.data,
};

/** Runs eight backends of one room, three at a time, and pauses them before each operation. It returns the number of hand-overs. */
async function race(random) {
  const bucket = memoryBucket(), confirmed = [], timeout = new Error("timeout");
  let epoch = 1n, opened = 0n, opens = 0, started = 0;
  const paused = [];
  let running = 3;
  const resumeOne = () => paused.length === running && paused.splice(random(paused.length || 1), 1)[0]?.();
  const pause = () => random(6) ? undefined : new Promise((resolve) => (paused.push(resolve), resumeOne()));
  const pausing = Object.fromEntries(Object.entries(bucket).map(([name, operation]) => [name, async (...args) => {
    await pause();
    const fault = name === "create" ? random(20) : 2, result = fault === 0 || await operation(...args);
    if (fault < 2) throw timeout;
    return result;
  }]));
  const expected = (error) => assert(error === timeout || error instanceof FencedError, error);
  async function backend(id, epoch) {
    const before = opened, { writer, state } = await openStore(pausing, "5", epoch).catch(expected) ?? {};
    if (!writer) return;
    assert(epoch >= before, "an earlier epoch opened the room");
    opens++;
    if (epoch > opened) opened = epoch;
    for (let n = random(8), content = String(state.content ?? ""); n > 0; n--) {
      const stale = opened > epoch;
      if (!await writer.commit({ content: Buffer.from(content += id) }).then(() => true, expected)) continue;
      assert(!stale, "a stale commit succeeded");
      confirmed.push(content);
    }
  }
  await Promise.all([0, 1, 2].map(async () => {
    while (started < 8) await backend(started++, epoch += random(5) ? 1n : 0n);
    running--;
    resumeOne();
  }));
  const final = await stored(bucket);
  for (const content of confirmed) assert(final.startsWith(content), `the commit ${content} is missing from ${final}`);
  return Math.max(opens - 1, 0);
}

test("no stale commit succeeds while backends race", async () => {
  let seed = 1;
  const random = (n) => (seed = seed * 48271 % 2147483647) % n;
  for (let count = 0; count < (process.env.TRUNKLINE_SOAK ? 100_000 : 2000);) count += await race(random);
});

test("a damaged record and a bucket that overwrites are rejected", async () => {
  const files = new Map(), bucket = memoryBucket(files);
  await (await openStore(bucket, "5", 1n)).writer.commit({ content: Buffer.from("content") });
  const state = [...files.values()].at(-1);
  await assert.rejects(openStore({ ...bucket, create: async (_, name, data) => Boolean(files.set(name, data)) }, "5", 2n), /If-None-Match/);
  state[30] ^= 1;
  await assert.rejects(openStore(bucket, "5", 2n), /damaged/);
  await assert.rejects(openStore(bucket, "../5", 2n), /invalid room ID/);
});

test("the signature matches the example GET Object of the Amazon S3 API reference", () => {
  const keys = { accessKey: "example", secretKey: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY" }, url = new URL("https://examplebucket.s3.amazonaws.com/test.txt");
  const { authorization } = sign(keys, "GET", url, { range: "bytes=0-9" }, "", new Date("2013-05-24"));
  assert.match(authorization, /Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41$/);
});

for (const written of [true, false]) test(`a message waits for its commit, and is stored once if the commit was ${written ? "written" : "lost"}`, async (t) => {
  const app = new App(t, node), bucket = newDirectory(), epochs = [];
  let failures = 0, failing = false;
  const create = async (...args) => {
    const created = (written || !failing) && await bucket.create(...args);
    if (failing) throw new Error(`timeout ${++failures}`);
    return created;
  };
  const save = (room) => (failing ||= failures === 0 && room.data === "asecret", room.data);
  app.serve({ ...appending, save, join: (room) => epochs.push(room.epoch) }, { store: { ...bucket, create } });
  const client = app.connect("5");
  client.send("a");
  await until(() => client.buffered === 0);
  client.send("secret");
  await until(() => failures >= 2);
  assert(client.buffered > 0);
  await openStore(bucket, "5", epochs[0]); // fences the backend, which releases the room
  failing = false;
  client.send("b");
  await until(() => client.buffered === 0);
  assert.equal(await stored(bucket), "asecretb");
  assert(epochs[1] > epochs[0]);
  assert.match(app.log, /retrying to save room 5: Error: timeout/);
  assert.doesNotMatch(app.log, /secret/);
});

test("a message that throws is skipped without its changes", async (t) => {
  const app = new App(t, node), store = newDirectory();
  app.serve(appending, { store });
  const client = app.connect("5");
  for (const message of "a!b!c") client.send(message);
  await until(() => client.buffered === 0);
  assert.equal(await stored(store), "abc");
});

test("a game loop commits once a second, and release and close save the room", async (t) => {
  const app = new App(t, node), store = newDirectory(), start = performance.now();
  let saves = 0;
  const backend = app.serve({ ...appending, save: (room) => (saves++, room.data) }, { store });
  app.connect("5");
  await until(() => backend.rooms.length);
  const [first] = backend.rooms;
  while (saves < 3 && performance.now() - start < 60_000) await first.do(() => sleep(16));
  assert(saves === 3 && performance.now() - start > 1900); // the first commit creates the room
  await first.do(() => (first.data = "released", first.release()));
  await until(() => backend.rooms.length);
  const [second] = backend.rooms;
  await second.do(() => second.data += " and closed");
  await backend.close();
  assert.equal(await stored(store), "released and closed");
});
