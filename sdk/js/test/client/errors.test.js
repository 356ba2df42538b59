import assert from "node:assert/strict";
import { test } from "node:test";
import { login } from "../../client/client.js";
import { Connection } from "../../client/connection.js";
import { CONNECTED, DATA, GAP, HEARTBEAT_ACK, HELLO, UNRELIABLE, encode } from "../../codec.js";
import { APP, join, text } from "../fake.js";

test("a message is copied when it is sent", async (t) => {
  const { room, first } = join(t), bytes = Buffer.from("one");
  room.send(bytes);
  bytes.write("two"); // the application reuses its buffer
  room.send(new Float32Array([1.5]));
  const socket = await first;
  await socket.join();
  assert.equal(text((await socket.frame()).payload), "one");
  assert.deepEqual([...(await socket.frame()).payload], [0, 0, 192, 63]);
});

test("send rejects invalid data and the client stays usable", async (t) => {
  const { room, first } = join(t), socket = await first;
  await socket.join();
  for (const data of [new ArrayBuffer(3), [1, 2], {}, undefined]) {
    assert.throws(() => room.send(data), { name: "TypeError", message: /text or a typed array/ });
  }
  assert.equal(room.buffered, 0);
  room.send("next");
  assert.equal((await socket.frame()).seq, 1);
});

test("a long room name and an oversized message throw with the limit", (t) => {
  assert.throws(() => join(t, { room: "x".repeat(65) }), /room name must be 1 to 64 bytes/);
  assert.throws(() => join(t).room.send(new Uint8Array((16 << 20) + 1)), /exceeds 16 MiB: send less/);
});

test("a token function may reject without an error", async (t) => {
  const tokens = [Promise.reject(), "t"];
  const { first, events } = join(t, { token: () => tokens.shift() });
  assert.equal(text((await (await first).join()).token), "t");
  assert.deepEqual(events[0], ["status", "connecting", { code: 1006, reason: "Cannot get a token: undefined", final: false }]);
});

test("no event follows the closed status", async (t) => {
  const { node, room, first, events } = join(t), a = await first;
  await a.join();
  room.send("last");
  const second = node.socket();
  a.end();
  const b = await second, closed = room.close();
  await b.join({ next: 2 }); // the message arrived, but its acknowledgement was lost
  await closed;
  assert.deepEqual(events.map(([, value]) => value), ["connected", "reconnecting", "closed"]);
  assert.equal(room.status, "closed");
});

test("a listener may close the room when the client has moved", async (t) => {
  const { node, room, first, events } = join(t), a = await first;
  await a.join();
  room.on("status", (status) => status === "connected" && room.close());
  const second = node.socket();
  a.end();
  await (await second).join();
  assert.deepEqual(events.map(([, value]) => value), ["connected", "reconnecting", "connected", "closed"]);
});

test("a slow reader gets gap events for dropped messages", async (t) => {
  const { room, first, events } = join(t), socket = await first, heard = [];
  await socket.join();
  for (let seq = 1; seq <= 17; seq++) socket.onmessage({ data: encode({ type: DATA, seq, payload: new Uint8Array(1 << 20).fill(seq) }) });
  for await (const message of room) if (heard.push(message[0]) === 15) break;
  assert.deepEqual(heard, [3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17]);
  assert.deepEqual(events.slice(1), [1, 2].map((seq) => ["gap", { from: seq, to: seq, certain: true }]));
});

test("a waiting reader receives a message of the maximum size", async (t) => {
  const { room, first } = join(t), socket = await first, message = room[Symbol.asyncIterator]().next();
  await socket.join();
  socket.onmessage({ data: encode({ type: DATA, seq: 1, payload: new Uint8Array(16 << 20) }) });
  await new Promise(setImmediate);
  socket.message(2, "next");
  assert.equal((await message).value.length, 16 << 20);
});

test("a listener added during an event receives messages in order", async (t) => {
  const { room, first } = join(t), socket = await first, heard = [];
  await socket.join();
  socket.message(1, "one");
  const two = new Promise((resolve) => room.on("gap", () => room.on("message", (m) => heard.push(String(m)) === 2 && resolve())));
  socket.say({ type: GAP, index: 2, seq: 2 }, { type: DATA, seq: 2, payload: Buffer.from("two") });
  await two;
  assert.deepEqual(heard, ["one", "two"]);
});

test("an invalid node URL throws immediately", (t) => {
  for (const nodes of [undefined, [], "localhost:8080", "wss://one", ["http://one", "two"]]) {
    assert.throws(() => join(t, { nodes }), { name: "TypeError", message: /must begin with http:/ });
  }
});

test("closing during a connect does not count as a WebTransport failure", async (t) => {
  const sessions = [];
  t.mock.method(globalThis, "fetch", async () => Response.json({}));
  globalThis.WebTransport = class {
    ready = new Promise(() => {});
    closed = new Promise(() => {});
    constructor() {
      sessions.shift()(this);
    }
    close() {}
  };
  t.after(() => delete globalThis.WebTransport);
  for (let i = 0; i < 3; i++) {
    const session = new Promise((resolve) => sessions.push(resolve));
    const { room, first } = join(t, { unreliable: true });
    await Promise.race([session, first.then(() => assert.fail("the client uses a WebSocket"))]);
    await room.close();
  }
});

test("closing during WebTransport discovery leaks no connection", async (t) => {
  let answer;
  const asked = new Promise((resolve) => t.mock.method(globalThis, "fetch", () => new Promise((reply) => resolve(answer = reply))));
  globalThis.WebTransport = class {};
  t.after(() => delete globalThis.WebTransport);
  const { room, first } = join(t, { unreliable: true });
  await asked;
  room.close();
  answer(Response.error());
  const socket = await first;
  await new Promise(setImmediate);
  assert.ok(socket.closed);
});

test("the heartbeat timeout survives a backward clock jump", async (t) => {
  let now = 1e12;
  t.mock.timers.enable({ apis: ["setInterval", "setTimeout"] });
  t.mock.method(Date, "now", () => now);
  const { node, room, first } = join(t), socket = await first;
  await socket.join();
  node.silent = true;
  now -= 3_600_000;
  for (let i = 0; i < 10; i++, now += 500) t.mock.timers.tick(500);
  assert.equal(room.status, "reconnecting");
});

test("the join timeout survives a backward clock jump", async (t) => {
  let now = 1e12;
  t.mock.timers.enable({ apis: ["setInterval"] });
  t.mock.method(Date, "now", () => now);
  const { first } = join(t), socket = await first;
  socket.onopen();
  await socket.frame();
  now -= 3_600_000;
  t.mock.timers.tick(500);
  assert.ok(socket.closed);
});

test("login reports a server that is not a Trunkline node", async (t) => {
  const replies = [new Response("<html>", { status: 404 }), new Response("<html>"), Response.json({ token: "t" })];
  t.mock.method(globalThis, "fetch", async () => replies.shift());
  const app = { nodes: "http://one", app: APP };
  await assert.rejects(login(app), { status: 404, message: /^http:..one is not a Trunkline node: status 404/ });
  await assert.rejects(login(app), { message: /^http:..one is not a Trunkline node: status 200/ });
  assert.equal(await login(app), "t");
});

test("no datagram is delivered after close", (t) => {
  const heard = [], pipe = { datagram() {}, write() {}, close() {} };
  const connection = new Connection(pipe, { frame: (f) => heard.push(f.seq), end() {}, backlog: () => 0 });
  pipe.onbytes(encode({ type: DATA, flags: UNRELIABLE, seq: 1 }), true);
  connection.leave();
  pipe.onbytes(encode({ type: DATA, flags: UNRELIABLE, seq: 2 }), true);
  assert.deepEqual(heard, [1]);
});

test("the datagram queue is bounded while the network is blocked", async (t) => {
  let sent = 0, resume, said;
  const stalled = new Promise((resolve) => resume = resolve), node = new ReadableStream({ start: (controller) => said = controller });
  t.mock.method(globalThis, "fetch", async () => Response.json({}));
  globalThis.WebTransport = class {
    ready = Promise.resolve();
    closed = new Promise(() => {});
    datagrams = { readable: new ReadableStream(), writable: new WritableStream({ write: () => stalled.then(() => sent++) }) };
    createBidirectionalStream = async () => ({
      readable: node, writable: new WritableStream({ write: () => said.enqueue(Uint8Array.of(...HELLO, ...encode({ type: CONNECTED, next: 1, down: 1 }))) }),
    });
    close() {}
  };
  t.after(() => delete globalThis.WebTransport);
  const { room } = join(t, { unreliable: true });
  await room.ready;
  assert.equal(room.transport, "webtransport");
  for (let i = 0; i < 1000; i++) room.send("position", { unreliable: true });
  resume();
  await new Promise(setImmediate);
  assert.ok(sent > 50 && sent < 70, `${sent} messages`);
});

test("a client that sends only unreliable messages detects a silent node", async (t) => {
  t.mock.timers.enable({ apis: ["setInterval", "setTimeout", "Date"], now: 1e12 });
  const { node, room, first } = join(t);
  await (await first).join();
  node.silent = true;
  room.send("position", { unreliable: true });
  for (let i = 0; i < 6; i++) t.mock.timers.tick(500);
  assert.equal(room.status, "reconnecting");
});

test("a second heartbeat acknowledgement leaves rtt unchanged", async (t) => {
  const { room, first } = join(t), socket = await first;
  await socket.join();
  const before = room.rtt;
  socket.say({ type: HEARTBEAT_ACK });
  assert.equal(room.rtt, before);
});
