import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { FencedError, directoryBucket, openStore, readRoom, s3Bucket } from "../../backend/backend.js";
import { sign } from "../../backend/store/s3-credentials.js";
import { checkStore } from "../../backend/store/store.js";
import { DATA, ROOM_RELEASE } from "../../codec.js";
import { App, LONG_GRACE, memoryBucket, startNode, until } from "../node.js";
import { open, startRouter } from "../router.js";
import { PADDING, appending, isDelta, ropes, stored, unpadded } from "../stores.js";

const node = await startNode(LONG_GRACE);
const root = mkdtempSync(join(tmpdir(), "trunkline-store-"));
after(() => rmSync(root, { recursive: true }));
const newDirectory = () => directoryBucket(mkdtempSync(join(root, "app-")));

/**
 * Returns a bucket that pauses its callers at random, and resumes one when all are paused. Some of its creates time out, before or after the write.
 * @param {(ms: number) => void} [tick] advances the timers that delete replaced bases
 */
function racingBucket(bucket, random, callers, tick) {
  const paused = [], timeout = new Error("timeout");
  let running = callers, isTicking = false;
  const resumeOne = () => paused.length === running && paused.splice(random(paused.length || 1), 1)[0]?.();
  const pause = () => random(6) ? undefined : new Promise((resolve) => (paused.push(resolve), resumeOne()));
  const pausing = Object.fromEntries(Object.entries(bucket).map(([name, operation]) => [name, async (...args) => {
    if (isTicking) return operation(...args); // a timer is not one of the callers
    await pause();
    if (tick && !random(8)) {
      isTicking = true;
      tick(random(4000));
      isTicking = false;
    }
    const fault = name === "create" ? random(20) : 2, result = fault === 0 || await operation(...args);
    if (fault < 2) throw timeout;
    return result;
  }]));
  return { pausing, timeout, leave: () => (running--, resumeOne()) };
}

/**
 * Runs eight backends of one room, three at a time, and returns the number of hand-overs. With `tick`, most backends commit ropes, and a
 * tool reads the room meanwhile.
 */
async function race(random, bucket, tick) {
  const { pausing, timeout, leave } = racingBucket(bucket, random, tick ? 4 : 3, tick), confirmed = [], seen = [], epochs = [];
  let epoch = 1n, opened = 0n, opens = 0, finished = 0;
  const expected = (error) => assert(error === timeout || error instanceof FencedError, error);
  async function backend(id, epoch) {
    epochs.push(epoch);
    const before = opened, { writer, state } = await openStore(pausing, "5", epoch).catch(expected) ?? {};
    if (!writer) return;
    assert(epoch >= before, "an earlier epoch opened the room");
    opens++;
    if (epoch > opened) opened = epoch;
    const encode = tick && random(5) ? ropes() : Buffer.from;
    for (let n = random(tick ? 16 : 8), content = unpadded(state.content); n > 0; n--) {
      const stale = opened > epoch;
      if (!await writer.commit({ content: encode(content += id) }).then(() => true, expected)) continue;
      assert(!stale, "a stale commit succeeded");
      confirmed.push(content);
    }
  }
  async function runBackends() {
    for (; epochs.length < 8; finished++) await backend(epochs.length, epoch += random(5) ? 1n : 0n);
  }
  async function read() {
    while (finished < 8) {
      const earlier = confirmed.at(-1) ?? "", room = await readRoom(pausing, "5"), content = unpadded(room?.content);
      // The reader tells writers apart by their epochs, so it can return a fenced writer's state if two share one.
      if (epochs.indexOf(room?.epoch) !== epochs.lastIndexOf(room?.epoch)) continue;
      assert(content.startsWith(earlier), `the reader got ${content} after the commit ${earlier}`);
      seen.push(content);
    }
  }
  await Promise.all([runBackends, runBackends, runBackends, ...tick ? [read] : []].map((run) => run().then(leave)));
  tick?.(60_000);
  const final = unpadded(await stored(bucket));
  for (const content of confirmed) assert(final.startsWith(content), `the commit ${content} is missing from ${final}`);
  for (const content of seen) assert(final.startsWith(content), `the reader got ${content}, which is missing from ${final}`);
  return Math.max(opens - 1, 0);
}

const HAND_OVERS = process.env.TRUNKLINE_SOAK ? 100_000 : 2000;
const seededBelow = (seed) => (n) => (seed = seed * 48271 % 2147483647) % n;

test("no stale commit succeeds while backends race", async () => {
  const random = seededBelow(1);
  for (let count = 0; count < HAND_OVERS;) count += await race(random, memoryBucket());
});

test("racing backends that compact often lose no commit, and a reader sees only lasting states", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const random = seededBelow(1);
  let deltas = 0, compactions = 0;
  for (let count = 0; count < HAND_OVERS / 2;) {
    const bucket = memoryBucket();
    let last;
    async function create(folder, name, data) {
      if (!await bucket.create(folder, name, data)) return false;
      if (isDelta(data)) deltas++;
      else if (data.includes(PADDING) && isDelta(last)) compactions++;
      return Boolean(last = data);
    }
    count += await race(random, { ...bucket, create }, (ms) => t.mock.timers.tick(ms));
  }
  assert(deltas > HAND_OVERS && compactions > HAND_OVERS / 10, `only ${deltas} deltas and ${compactions} compactions`);
});

test("a damaged record and a bucket that overwrites are rejected", async () => {
  const files = new Map(), bucket = memoryBucket(files);
  await (await openStore(bucket, "5", 1n)).writer.commit({ content: Buffer.from("content") });
  const state = files.get("0000000000000002");
  await assert.rejects(openStore({ ...bucket, create: async (_, name, data) => Boolean(files.set(name, data)) }, "5", 2n), /If-None-Match/);
  state[30] ^= 1;
  await assert.rejects(openStore(bucket, "5", 2n), /damaged/);
  await assert.rejects(openStore(bucket, "../5", 2n), /invalid room ID/);
});

test("a writer commits other content after a lost response", async () => {
  const bucket = memoryBucket(), { create } = bucket, { writer } = await openStore(bucket, "5", 1n);
  bucket.create = (...args) => create(...args).then(() => Promise.reject(new Error("timeout")));
  await assert.rejects(writer.commit({ content: Buffer.from("first") }), /timeout/);
  bucket.create = create;
  await writer.commit({ content: Buffer.from("second") });
  assert.equal(await stored(bucket), "second");
});

test("the error for an invalid result of save names the handler", async (t) => {
  const errors = [], { router, receive } = startRouter({ save: () => ({}) }, memoryBucket());
  t.mock.method(router.log, "error", (line, error) => errors.push(`${line} ${error}`));
  receive(open);
  await until(() => errors.length);
  assert.match(errors[0], /exception in save of room .* the result of save must be a string or bytes/);
});

test("only one seal and two states remain", async () => {
  const files = new Map(), bucket = memoryBucket(files);
  for (const [epoch, commits] of [5, 0, 0, 1, 0, 5].entries()) {
    const { writer } = await openStore(bucket, "5", BigInt(epoch));
    for (let i = 0; i < commits; i++) await writer.commit({});
    assert.equal(files.size, commits ? 4 : 3); // with the marker
  }
});

test("an S3 request is retried if the server closes its connection", async (t) => {
  let requests = 0;
  const server = createServer((request, response) => ++requests === 1 ? request.socket.destroy() : response.end()).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const bucket = s3Bucket({ url: `http://127.0.0.1:${server.address().port}`, accessKey: "a", secretKey: "s" });
  assert.equal(await bucket.create("room-1", "first", Buffer.from("data")), true);
});

test("an S3 server without conditional writes is named as such", async (t) => {
  const server = createServer((request, response) => response.writeHead(request.method === "PUT" ? 501 : 404).end()).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const bucket = s3Bucket({ url: `http://127.0.0.1:${server.address().port}`, accessKey: "a", secretKey: "s" });
  await assert.rejects(checkStore(bucket), /conditional writes .* only for backups$/);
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

test("the program's startup does not count toward the timeouts of the store's first call", async (t) => {
  const bucket = memoryBucket(), steps = [];
  const read = (...args) => {
    steps.push("read");
    return bucket.read(...args);
  };
  queueMicrotask(() => steps.push("constants")); // as typed rooms do
  const { ready } = new App(t, node).serve(appending, { store: { ...bucket, read } });
  steps.push("module");
  await ready;
  assert.deepEqual(steps.slice(0, 3), ["module", "constants", "read"]);
});

test("a backend with an unusable store does not attach", async (t) => {
  const used = () => memoryBucket(new Map([["id", Buffer.from("00000007\n")]]));
  for (const [store, message] of [
    [directoryBucket(join(root, "mistyped")), /check the store ".*mistyped": ENOENT.*make sure that the directory/],
    [{ ...used(), create: () => Promise.reject(new Error("read-only")) }, /read-only; make sure/],
    [{ ...used(), list: () => Promise.reject(new Error("denied")) }, /denied; make sure/],
    [{ ...used(), create: async () => true }, /If-None-Match/],
    [memoryBucket(new Map([["id", Buffer.from("00000000\n")]])), /damaged/],
  ]) {
    const { ready, closed } = new App(t, node).serve(appending, { store });
    await Promise.all([assert.rejects(ready, message), assert.rejects(closed, message)]);
  }
});

test("a room that was stored during load is not overwritten", async (t) => {
  const app = new App(t, node), store = newDirectory();
  async function load(room) {
    if (!room.saved) await (await openStore(store, "5", 1n)).writer.commit({ content: Buffer.from("earlier") });
    appending.load(room);
  }
  app.serve({ ...appending, load }, { store });
  const client = app.connect("5");
  client.send(" and later");
  await until(() => client.buffered === 0);
  assert.equal(await stored(store), "earlier and later");
});

test("a room opens after the cluster was formed again within a minute", async (t) => {
  const app = new App(t, node), store = newDirectory(), backend = app.serve(appending, { store });
  app.connect("6");
  await until(() => backend.rooms.length);
  await (await openStore(store, "5", backend.rooms[0].epoch + 100n)).writer.commit({ content: Buffer.from("old") });
  const client = app.connect("5");
  client.send(" and new");
  await until(() => client.buffered === 0 || app.log.includes("exception"));
  assert.equal(await stored(store), "old and new");
});

// The list of failed messages is limited to 64, so a client could otherwise keep a room in a cycle of exceptions.
test("a skipped message is committed before the next exception", async () => {
  const store = memoryBucket();
  for (const epoch of [1n, 2n]) {
    const { frames, receive } = startRouter(appending, store);
    receive({ ...open, epoch }, ...[..."a!!"].map((text, i) => ({ type: DATA, seq: i + 1, payload: Buffer.from(text) })));
    await until(() => frames.some(({ type }) => type === ROOM_RELEASE));
  }
  assert.equal(await stored(store), "a");
});

test("a busy room with a slow store does not fall behind", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const bucket = memoryBucket();
  let sent = 0, handled = 0, mostWaiting = 0;
  await new Promise((done) => {
    const send = () => receive({ type: DATA, seq: ++sent, payload: Buffer.from("a") });
    const create = (...args) => { // three messages arrive during each commit
      if (args[1].startsWith("saved-")) return bucket.create(...args); // the marker is no commit, and is written next to one
      mostWaiting = Math.max(mostWaiting, sent - handled);
      for (let i = 0; i < 3 && handled && sent < 200; i++) {
        send();
        t.mock.timers.tick(300);
      }
      if (handled >= 200) done();
      return bucket.create(...args);
    };
    const { receive } = startRouter({ message: () => void handled++, save: () => String(handled) }, { ...bucket, create });
    receive(open);
    send();
  });
  assert.ok(mostWaiting <= 3, `${mostWaiting} messages waited behind a commit`);
});
