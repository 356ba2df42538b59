import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { CloseError, openStore } from "../../backend/backend.js";
import { KeyedRequests } from "../../backend/requests/keyed.js";
import { Reply } from "../../backend/requests/reply.js";
import { recordName, recordNumbers } from "../../backend/store/store.js";
import { ROOM_RELEASE } from "../../codec.js";
import { ANONYMOUS, REPEATED, SERVER, startRequests } from "../http.js";
import { memoryBucket, until } from "../node.js";
import { open } from "../router.js";

const goldenText = readFileSync(new URL("../../../store/testdata/golden.md", import.meta.url), "utf8");
const [GOLDEN, , WITH_CALLERS] = goldenText.match(/^54525332[^`]+/gm).map((block) => Buffer.from(block.replace(/\s/g, ""), "hex"));

const key = (value, options) => ({ headers: [`Idempotency-Key: ${value}`], ...options });
const records = (files) => recordNumbers([...files.keys()]).map((number) => files.get(recordName(number)));
const newest = (files) => records(files).at(-1);
const released = (frames) => until(() => frames.some(({ type }) => type === ROOM_RELEASE));

const counter = {
  load: (room) => room.data = Number(room.saved ?? 0),
  request(room, { method, url }) {
    if (method === "POST") room.data++;
    return new Response(url.endsWith("large") ? "x".repeat(20_000) : String(room.data), { status: url.endsWith("deny") ? 401 : 201 });
  },
  save: (room) => String(room.data),
};

test("a response leaves after its commit, which waiting requests share, and a GET writes nothing", async (t) => {
  const now = performance.now();
  t.mock.method(performance, "now", () => now); // on a busy machine, handlers would seem slow, and the last request would miss the commit
  const files = new Map(), bucket = memoryBucket(files), { create } = bucket, { ask, send } = startRequests(counter, bucket);
  await ask("GET", "/");
  const commits = [];
  bucket.create = (...args) => new Promise((resolve) => commits.push(() => resolve(create(...args))));
  assert.equal((await ask("GET", "/", key("ignored"))).body, "0");
  const responses = [key("a"), key("a"), {}].map((options) => send("POST", "/", options));
  await until(() => commits.length);
  await new Promise(setImmediate); // a response that did not wait would be written by now
  assert.deepEqual(responses.flatMap((response) => response.messages()), []);
  commits.pop()();
  assert.deepEqual(await Promise.all(responses.map((response) => response.ended().then(({ body }) => body))), ["1", "1", "2"]);
});

test("a room that is only read gets no new state", async () => {
  const files = new Map(), bucket = memoryBucket(files);
  await startRequests(counter, bucket).ask("POST", "/");
  assert.equal((await startRequests(counter, bucket).ask("GET", "/")).body, "1");
  assert.deepEqual(records(files).map((record) => record[4]), [2, 1]); // the state, and the second backend's seal
});

test("a key changes a room once, also on its next backend", async () => {
  const bucket = memoryBucket(), first = startRequests(counter, bucket);
  const original = await first.ask("POST", "/", key("a"));
  await first.ask("POST", "/large", key("b"));
  const { ask } = startRequests(counter, bucket), replayed = "idempotent-replayed: true";
  assert.deepEqual(await ask("POST", "/", key("a", { flags: REPEATED })), { ...original, headers: [...original.headers, replayed] });
  assert.deepEqual(await ask("POST", "/large", key("b")), { ...original, headers: [replayed], body: "" });
  assert.equal((await ask("POST", "/", key("a", { body: "other" }))).status, 422);
  assert.equal((await ask("POST", "/", key("a", { user: "bob" }))).body, "3");
  assert.equal((await ask("POST", "/", key("a", { flags: SERVER }))).body, "4");
  for (const body of ["5", "6"]) assert.equal((await ask("POST", "/deny", key("c", { flags: ANONYMOUS }))).body, body);
});

test("a record with keyed requests has the golden bytes, and one without stays TRS1", async (t) => {
  t.mock.method(Date, "now", () => 1_800_000_000_000);
  const files = new Map(), frame = { epoch: 7n }, bucket = memoryBucket(files);
  await openStore(bucket, "2", 7n);
  const empty = () => new Response(new ReadableStream(), { status: 200 }), ok = () => new Response(Buffer.from("ok"), { status: 201, headers: { a: "b" } });
  const { ask, send } = startRequests({ save: () => "hi", request: (_, { method }) => method === "PUT" ? empty() : ok() }, bucket);
  await ask("GET", "/", { frame });
  assert.equal(newest(files).toString("latin1", 0, 4), "TRS1");
  send("POST", "/add?n=1", key("k1", { body: "{}", frame }));
  await send("PUT", "", { headers: ["Idempotency-Key: k2", "Authorization: Basic x", "Cookie: a=1", "Cookie: b=2"], flags: ANONYMOUS, frame }).begun();
  // The class Response writes names in lowercase, and allows no stream with status 204.
  const expected = WITH_CALLERS.subarray(0, -32).toString("hex").replace("413a2062", "613a2062").replace("00cc00000000", "00c800000000");
  assert.equal(newest(files).subarray(0, -32).toString("hex"), expected);
});

test("the golden record is read and written unchanged, and a newer one is refused unharmed", async () => {
  const filesWith = (record) => new Map([[recordName(1), record]]), files = filesWith(GOLDEN);
  const { writer, state } = await openStore(memoryBucket(files), "2", 7n);
  await writer.commit({ ...state, requests: new KeyedRequests(state.requests).encode() });
  assert.deepEqual(newest(files).subarray(21, -32), GOLDEN.subarray(21, -32));
  const { ask } = startRequests({ save: () => "hi", request: assert.fail }, memoryBucket(filesWith(GOLDEN)));
  const { status, headers, body } = await ask("POST", "/add?n=1", key("k1", { body: "{}", frame: { epoch: 8n } }));
  assert.deepEqual([status, headers[0], body], [201, "A: b", "ok"]);

  for (const [at, value, error] of [[3, 0x34, /newer SDK/], [30, 6, /newer SDK/], [30, 2, /damaged/], [29, 2, /damaged/], [31, 1, /damaged/]]) {
    const start = Buffer.from(GOLDEN.subarray(0, -32)).fill(value, at, at + 1);
    const changed = filesWith(Buffer.concat([start, createHash("sha256").update(start).digest()]));
    await assert.rejects(openStore(memoryBucket(changed), "2", 8n), error);
    assert.equal(changed.size, 1);
  }
  for (let size = 1; size < 48; size++) assert.throws(() => new KeyedRequests(state.requests.subarray(0, size)), /damaged/);
});

test("the list keeps 4,096 keys and the newest 256 KiB of responses", () => {
  const list = new KeyedRequests(), identity = (n) => createHash("sha256").update(String(n)).digest();
  for (let n = 0; n <= 4096; n++) list.add(identity(n), new Reply(200, undefined, Buffer.alloc(1022)));
  const restored = new KeyedRequests(list.encode());
  assert.deepEqual([0, 1, 3840, 3841].map((n) => restored.replay(identity(n))?.body.length), [undefined, 0, 0, 1022]);
});

test("a full list forgets old keys before recent ones, unless one caller has much of it", (t) => {
  t.mock.timers.enable({ apis: ["Date"], now: 1_800_000_000_000 });
  const list = new KeyedRequests(), hash = (text) => createHash("sha256").update(text).digest();
  const identity = (caller, n) => Buffer.concat([hash(`${caller} ${n}`), hash(caller)], 40);
  const add = (caller, count) => Array.from({ length: count }, (_, n) => list.add(identity(caller, n), new Reply(204)));
  const has = (...keys) => keys.map(([caller, n]) => Boolean(list.replay(identity(caller, n))));
  for (let n = 0; n < 4096; n++) add(`past${n}`, 1);
  t.mock.timers.tick(600_000);
  add("ann", 100);
  assert.deepEqual(has(["ann", 0], ["past99", 0], ["past100", 0]), [true, false, true]);
  add("bob", 2000);
  assert.deepEqual(has(["ann", 0], ["bob", 0], ["past1124", 0]), [true, false, true]);
  const tombstone = new KeyedRequests(list.encodeRecent());
  assert.deepEqual([tombstone.replay(identity("ann", 0))?.status, tombstone.replay(identity("past4095", 0))], [204, undefined]);
  t.mock.timers.tick(600_000);
  tombstone.forgetOld();
  assert.equal(tombstone.encode().length, 0);
});

test("a crowd of guests with several keys each does not push out a user's only key", () => {
  const list = new KeyedRequests(), hash = (text) => createHash("sha256").update(text).digest();
  const identity = (caller, n) => Buffer.concat([hash(`${caller} ${n}`), hash(caller)], 40);
  list.add(identity("ann", 0), new Reply(204));
  for (let n = 0; n < 16_384; n++) list.add(identity(`guest${n >> 4}`, n), new Reply(403));
  assert.deepEqual([list.replay(identity("ann", 0))?.status, list.replay(identity("guest0", 0))], [204, undefined]);
});

test("a room that has only rejected anonymous callers is released, and leaves nothing in the store", async () => {
  for (const transport of ["http", "plain-websocket"]) {
    const files = new Map(), join = () => Promise.reject(new CloseError(4600));
    const { ask, frames, router } = startRequests({ ...counter, join }, memoryBucket(files));
    const { status, code } = await ask("GET", "/deny", { flags: ANONYMOUS, transport });
    assert.deepEqual([status, code], transport === "http" ? [401, 1000] : [101, 4600]);
    await released(frames);
    await router.evictAll();
    assert.equal(files.size, 0);
  }
});

test("a stored room is released after an idle minute, unless it has had a session", async (t) => {
  const rooms = [];
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  for (const [store, session] of [[memoryBucket()], [memoryBucket(), open], []]) {
    const { send, receive, router } = startRequests(counter, store);
    const response = send("POST", "/");
    if (session) receive(session);
    while (!response.now.code) await new Promise(setImmediate);
    rooms.push(router.rooms.get(2n));
  }
  const phasesAfter = async (ms) => {
    for (const step of [0, 0, ms]) {
      t.mock.timers.tick(step);
      await Promise.all(rooms.map((room) => room.idle()));
    }
    return rooms.map((room) => room.phase);
  };
  assert.deepEqual(await phasesAfter(59_000), ["active", "active", "active"]);
  await rooms[0].api.do(() => {});
  assert.deepEqual(await phasesAfter(59_000), ["active", "active", "active"]);
  assert.deepEqual(await phasesAfter(1000), ["releasing", "active", "active"]);
});
