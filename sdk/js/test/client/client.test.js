import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { connect } from "../../client/client.js";
import { codeOfStatus, reconnect } from "../../client/events.js";
import { ACK, CLOSE, CONNECT, CONNECTED, CONT, DATA, FRAGMENT, GAP, GO_AWAY, HEARTBEAT, HEARTBEAT_ACK, LOST, MORE, REPEAT, RESUMED, TOKEN, UNRELIABLE } from "../../codec.js";
import { APP, FakeNode, join, text } from "../fake.js";
import { until } from "../node.js";

test("the Connect frame identifies the client and the room", async (t) => {
  const { room, first, events } = join(t, { version: "1.2" });
  const socket = await first, connect = await socket.join();
  assert.deepEqual([socket.url, socket.protocol], [`ws://one/connect/${APP}`, "trunkline.v1"]);
  assert.equal(text(socket.hello), "TRK1\x01\x01\0\x20\x01\x11");
  assert.deepEqual([connect.type, connect.flags, connect.next, connect.seen], [CONNECT, 0, 1, 0]);
  assert.deepEqual([text(connect.name), text(connect.token), text(connect.version)], ["lobby", "t", "1.2"]);
  await room.ready;
  assert.deepEqual([room.status, room.id, room.node, room.transport], ["connected", "10", "http://one", "websocket"]);
  assert.deepEqual(events, [["status", "connected", undefined]]);
});

test("a node that was added to the list is used for the next connection", async (t) => {
  const nodes = ["http://one"], { node, first } = join(t, { nodes });
  const socket = await first, next = node.socket();
  await socket.join();
  nodes.push("http://near");
  socket.end();
  assert.equal((await next).url, `ws://near/connect/${APP}`);
});

test("messages are queued while disconnected and resent until acknowledged", async (t) => {
  const { node, room, first, events } = join(t);
  assert.deepEqual([room.send("one"), room.send("two"), room.buffered], [1, 2, 6]);
  const a = await first;
  await a.join();
  assert.deepEqual([text((await a.frame()).payload), text((await a.frame()).payload)], ["one", "two"]);
  a.say({ type: ACK, seq: 1 });
  assert.equal(room.buffered, 3);
  const second = node.socket();
  a.end();
  assert.equal(room.status, "reconnecting");
  room.send("three");
  const b = await second, again = await b.join();
  assert.equal(b.url, `ws://two/connect/${APP}`);
  assert.deepEqual([again.flags, again.next], [RESUMED, 2]);
  assert.deepEqual(again.client.length, 16);
  assert.deepEqual([text((await b.frame()).payload), text((await b.frame()).payload)], ["two", "three"]);
  b.say({ type: REPEAT, seq: 3 });
  assert.equal((await b.frame()).seq, 3);
  assert.deepEqual(events.at(-1), ["moved", { node: "http://two", transport: "websocket" }]);
});

test("a large message is sent and received in fragments", async (t) => {
  const { room, first } = join(t);
  const socket = await first, heard = [];
  room.on("message", (message) => heard.push(message));
  await socket.join();
  const bytes = new Uint8Array(2 * FRAGMENT + 1).map((_, i) => i);
  room.send(bytes);
  const frames = [await socket.frame(), await socket.frame(), await socket.frame()];
  assert.deepEqual(frames.map((f) => [f.flags, f.seq, f.payload.length]), [[MORE, 1, FRAGMENT], [MORE | CONT, 1, FRAGMENT], [CONT, 1, 1]]);
  assert.equal(frames[0].size, bytes.length);
  socket.say(...frames);
  assert.deepEqual(Buffer.from(heard[0]), Buffer.from(bytes));
});

test("a message converts to text and is buffered until a listener is added", async (t) => {
  const { room, first } = join(t);
  const socket = await first;
  await socket.join();
  socket.message(1, "früh");
  const message = await new Promise((resolve) => room.on("message", resolve));
  assert.equal(`${message}`, "früh");
  assert.deepEqual([...message], [...Buffer.from("früh")]);
});

test("the iterator yields messages until the room closes", async (t) => {
  const { room, first } = join(t), heard = [];
  const socket = await first;
  await socket.join();
  socket.message(1, "a");
  setImmediate(() => socket.message(2, "b"));
  for await (const message of room) {
    heard.push(String(message));
    if (heard.length === 2) room.close();
  }
  assert.deepEqual(heard, ["a", "b"]);
  assert.equal((await socket.frame()).type, CLOSE);
});

test("duplicates are dropped and gaps are reported", async (t) => {
  const { room, first, events } = join(t), heard = [];
  const socket = await first;
  room.on("message", (m) => heard.push(String(m)));
  await socket.join();
  socket.message(1, "a");
  socket.message(1, "a");
  socket.message(4, "d");
  socket.say({ type: GAP, index: 5, seq: 5 });
  socket.say({ type: LOST, index: 7, seq: 9 });
  assert.deepEqual(heard, ["a", "d"]);
  assert.deepEqual(events.slice(1), [
    ["gap", { from: 2, to: 3, certain: true }],
    ["gap", { from: 0, to: 0, certain: false }],
    ["lost", { from: 7, to: 8 }],
  ]);
});

test("send throws when the queue is full", async (t) => {
  const { room, first } = join(t, { keep: 1000 });
  room.send(new Uint8Array(2000)); // one message always fits
  assert.throws(() => room.send("more"), { name: "QuotaExceededError", message: /2000 bytes are unacknowledged/ });
  assert.throws(() => room.send(new Uint8Array(17 << 20)), RangeError);
  await (await first).join();
});

test("after GoAway the old connection stays open until the new one is ready", async (t) => {
  const { node, room, first, events } = join(t);
  const a = await first, heard = [];
  room.on("message", (m) => heard.push(String(m)));
  await a.join();
  room.send("one");
  await a.frame();
  const second = node.socket();
  a.say({ type: GO_AWAY, code: 1001 });
  const b = await second;
  a.message(1, "still here");
  b.onopen();
  const connect = await b.frame();
  a.say({ type: ACK, seq: 1 }); // too late: the other node expects message 1
  assert.equal(room.buffered, 3);
  b.say({ type: 24, room: 36n, next: connect.next, down: 1 });
  assert.equal((await b.frame()).seq, 1);
  assert.deepEqual([(await a.frame()).type, a.closed], [CLOSE, true]);
  assert.deepEqual(heard, ["still here"]);
  assert.deepEqual(events.map(([event, value]) => [event, value.node ?? value]), [["status", "connected"], ["moved", "http://two"]]);
});

test("no message arrives twice if the room moves while the client changes nodes", async (t) => {
  const { node, room, first } = join(t);
  const a = await first, heard = [], start = 5 * 2 ** 24;
  room.on("message", (m) => heard.push(String(m))), room.on("gap", () => heard.push("gap"));
  await a.join();
  const second = node.socket();
  a.say({ type: GO_AWAY, code: 1001 });
  const b = await second;
  b.onopen();
  await b.frame();
  for (const socket of [a, b]) {
    if (socket === b) b.say({ type: 24, room: 36n, next: 1, down: 1 });
    socket.say({ type: GAP, index: start, seq: start });
    socket.message(start, "one");
  }
  b.message(start + 1, "two");
  assert.deepEqual(heard, ["gap", "one", "two"]);
});

test("a rejected token is replaced once", async (t) => {
  const asked = [];
  const { node, room, first } = join(t, { token: (renew) => asked.push(renew) && `token ${asked.length}` });
  let socket = await first;
  socket.onopen();
  await socket.frame();
  const second = node.socket();
  socket.say({ type: CLOSE, code: 4401, payload: Buffer.from("Token expired") });
  socket = await second;
  assert.equal(text((await socket.join()).token), "token 2");
  socket.say({ type: TOKEN, size: 60 }); // it is about to expire
  assert.equal(text((await socket.frame()).payload), "token 3");
  assert.deepEqual(asked, [false, true, true]);
  const third = node.socket();
  socket.end(4002, "Invalid token");
  socket = await third;
  await socket.refuse(4002, "Invalid token");
  assert.equal(room.status, "closed");
});

/** Joins at the first of two nodes, breaks that connection, and returns a function that awaits the next socket. */
async function disconnected(t, options) {
  const { node, room, first } = join(t, options);
  const socket = await first;
  await socket.join();
  let count = 1;
  socket.end(1006);
  return { room, nextSocket: () => until(() => node.sockets[count]).finally(() => count++) };
}

for (const code of [4002, 4502]) {
  test(`another cluster's ${code} neither ends the session nor replaces the guest`, async (t) => {
    let logins = 0;
    t.mock.method(globalThis, "fetch", async () => Response.json({ token: "guest " + ++logins }));
    const { room, nextSocket } = await disconnected(t, { token: undefined });
    await (await nextSocket()).refuse(code, "Unknown");
    await (await nextSocket()).refuse(1012, "Restarting");
    await (await nextSocket()).refuse(code, "Unknown");

    const { token } = await (await nextSocket()).join();
    assert.deepEqual([text(token), room.status], ["guest 1", "connected"]);
  });
}

test("a rejoin ends once every node has rejected it, or one has rejected an expired token", async (t) => {
  const expired = `head.${Buffer.from('{"exp":1}').toString("base64url")}.signature`;
  for (const [token, rejections] of [["t", 2], [expired, 1]]) {
    const { room, nextSocket } = await disconnected(t, { token });
    for (let i = 0; i < rejections; i++) {
      assert.equal(room.status, "reconnecting");
      await (await nextSocket()).refuse(4002, "Invalid token");
    }
    assert.equal(room.status, "closed");
  }
});

const loginDisabled = () => Response.json({ code: "login_disabled", message: "List the method" }, { status: 404 });

test("a first join fails while the login method is off", async (t) => {
  t.mock.method(globalThis, "fetch", async () => loginDisabled());
  const room = connect({ nodes: "http://one", app: APP, room: "lobby", WebSocket: new FakeNode().WebSocket });
  await assert.rejects(room.ready, { code: 4002, message: "List the method" });
});

test("a guest who has joined resumes with the same token once the login method is back on", async (t) => {
  let logins = 0;
  t.mock.method(globalThis, "fetch", async () => Response.json({ token: "guest " + ++logins }));
  const { room, nextSocket } = await disconnected(t, { token: undefined });
  await (await nextSocket()).refuse(1013, "The token's login method is off");

  const { token } = await (await nextSocket()).join();
  assert.deepEqual([text(token), room.status], ["guest 1", "connected"]);
});

test("a final code closes the client with its reason", async (t) => {
  const { room, first, events } = join(t);
  const socket = await first, ready = assert.rejects(room.ready, { name: "RoomError", code: 4000, message: "Room not found" });
  await socket.refuse(4000, "Room not found");
  await ready;
  assert.deepEqual(events, [["status", "closed", { code: 4000, reason: "Room not found", final: true }]]);
  assert.throws(() => room.send("x"), /closed/);
  await assert.rejects(async () => { for await (const _ of room); }, { code: 4000 });
});

test("close waits until the backend has all messages", async (t) => {
  const { room, first } = join(t);
  const socket = await first;
  await socket.join();
  room.send("last");
  const closed = room.close();
  assert.throws(() => room.send("x"), /closed/);
  assert.equal((await socket.frame()).type, DATA);
  assert.equal(room.status, "connected");
  socket.say({ type: ACK, seq: 1 });
  await closed;
  assert.equal(room.status, "closed");
});

test("a silent node times out after two seconds, but one that applies backpressure does not", async (t) => {
  t.mock.timers.enable({ apis: ["setInterval", "setTimeout", "Date"] });
  const { node, room, first, events } = join(t);
  const socket = await first;
  await socket.join();
  node.silent = true;
  room.send("hello");
  await socket.frame();
  const pass = (ms) => { for (; ms > 0; ms -= 500) t.mock.timers.tick(500); };
  pass(500);
  assert.equal((await socket.frame()).type, HEARTBEAT);
  pass(1500);
  socket.say({ type: HEARTBEAT, seq: 9 }); // a node sends heartbeats while it applies backpressure
  assert.deepEqual((await socket.frame()).seq, 9);
  pass(1500);
  socket.say({ type: HEARTBEAT_ACK });
  assert.equal(room.rtt, 3000);
  pass(6000);
  assert.deepEqual(socket.frames, []);
  pass(500);
  assert.equal((await socket.frame()).type, HEARTBEAT);
  pass(2500);
  assert.deepEqual(events.at(-1), ["status", "reconnecting", { code: 1006, reason: "The node does not answer", final: false }]);
});

test("close reports the messages that the backend has not acknowledged", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { room, first, events } = join(t), socket = await first;
  await socket.join();
  for (const message of ["a", "b", "c"]) room.send(message);
  socket.say({ type: ACK, seq: 1 });
  const closed = room.close();
  t.mock.timers.tick(5000);
  await closed;
  assert.deepEqual(events.filter(([event]) => event === "lost"), [["lost", { from: 2, to: 3 }]]);
});

test("a message that is lost while the client moves is reported", async (t) => {
  const { node, room, first, events } = join(t), old = await first, second = node.socket();
  await old.join();
  room.send("a");
  old.say({ type: GO_AWAY });
  const next = await second;
  next.onopen();
  await next.frame();
  old.say({ type: LOST, index: 1, seq: 2 });
  assert.deepEqual(events.at(-1), ["lost", { from: 1, to: 1 }]);

  // In the middle of a move the client would outlive the test, and a later one's mock timers would keep it from clearing its own.
  next.say({ type: CONNECTED, room: 36n, next: 2, down: 1 });
});

test("rtt is set after joining", async (t) => {
  t.mock.timers.enable({ apis: ["setInterval", "setTimeout", "Date"] });
  const { node, room, first } = join(t), socket = await first, seen = [];
  room.on("status", () => seen.push(room.rtt));
  node.silent = true;
  socket.onopen();
  const { next } = await socket.frame();
  t.mock.timers.tick(40);
  socket.say({ type: 24, room: 36n, next, down: 1 });
  t.mock.timers.tick(30);
  socket.say({ type: HEARTBEAT_ACK });
  assert.deepEqual([...seen, room.rtt], [40, 30]);
});

test("unreliable messages are numbered separately, and late ones are dropped", async (t) => {
  const { room, first } = join(t), heard = [];
  const socket = await first;
  room.on("message", (m, { unreliable }) => heard.push([String(m), unreliable]));
  room.send("lost, because there is no connection", { unreliable: true });
  await socket.join();
  room.send("reliable");
  room.send("x", { unreliable: true });
  room.send(new Uint8Array(1001), { unreliable: true }); // too large for a datagram
  socket.bufferedAmount = 1 << 20;
  room.send("would have to wait", { unreliable: true });
  const frames = [await socket.frame(), await socket.frame(), await socket.frame()];
  assert.deepEqual(frames.map((f) => [f.flags, f.seq]), [[0, 1], [UNRELIABLE, 1], [0, 2]]);
  assert.deepEqual(socket.frames, []);
  for (const seq of [2, 1, 3]) socket.say({ type: DATA, flags: UNRELIABLE, seq, payload: Buffer.from(`u${seq}`) });
  socket.message(1, "r1");
  assert.deepEqual(heard, [["u2", true], ["u3", true], ["r1", false]]);
});

test("an unreachable node does not count as a WebTransport failure", async (t) => {
  let asked = 0;
  t.mock.method(globalThis, "fetch", async () => {
    asked++;
    throw new TypeError("Failed to fetch");
  });
  globalThis.WebTransport = class {};
  t.after(() => delete globalThis.WebTransport);
  const { node, first } = join(t, { unreliable: true });
  let socket = await first;
  for (let i = 0; i < 3; i++) {
    const next = node.socket();
    socket.end();
    socket = await next;
  }
  assert.equal(asked, 4);
});

test("the WebTransport session of a closed page ends, even if the node never answers", async (t) => {
  t.mock.timers.enable({ apis: ["setInterval", "setTimeout", "Date"] });
  const page = new EventTarget();
  for (const name of ["addEventListener", "removeEventListener"]) globalThis[name] = page[name].bind(page);
  t.mock.method(globalThis, "fetch", async () => ({ ok: true, json: async () => ({}) }));
  const stream = () => ({ readable: new ReadableStream(), writable: new WritableStream() });
  const opened = new Promise((resolve) => {
    globalThis.WebTransport = class {
      ready = Promise.resolve();
      over = false;
      closed = new Promise((end) => this.close = () => end(this.over = true));
      datagrams = stream();
      async createBidirectionalStream() {
        setImmediate(() => resolve(this)); // the client has its stream
        return stream();
      }
    };
  });
  t.after(() => {
    for (const name of ["WebTransport", "addEventListener", "removeEventListener"]) delete globalThis[name];
  });
  const { room } = join(t, { unreliable: true }), session = await opened;
  assert.ok(!session.over);
  page.dispatchEvent(new Event("pagehide"));
  t.mock.timers.tick(11_000);
  await session.closed;
  room.close(); // prevents a reconnect
});

test("WebTransport is avoided after two failures", async (t) => {
  const asked = [];
  t.mock.method(globalThis, "fetch", async (url) => asked.push(url) && { ok: false });
  globalThis.WebTransport = class {};
  t.after(() => delete globalThis.WebTransport);
  const { node, first, room } = join(t, { unreliable: true });
  let socket = await first;
  for (let i = 0; i < 3; i++) {
    await socket.join();
    assert.equal(room.transport, "websocket");
    const next = node.socket();
    socket.end();
    socket = await next;
  }
  assert.deepEqual(asked, ["http://one/webtransport.json", "http://two/webtransport.json"]);
});

test("the error for a missing WebSocket suggests a fix", () => {
  delete globalThis.WebSocket;
  assert.throws(() => connect({ nodes: "http://one", app: APP, room: "lobby" }), /WebSocket is missing: pass a constructor/);
});

test("failures are logged if there is no status listener", async (t) => {
  const node = new FakeNode(), first = node.socket();
  const warned = new Promise((resolve) => t.mock.method(console, "warn", resolve));
  const room = connect({ nodes: "http://one", app: APP, room: "lobby", token: "t", WebSocket: node.WebSocket });
  t.after(() => room.close());
  await (await first).refuse(4001, "No backend of this app is connected");
  assert.equal(await warned, "Room lobby: connecting. No backend of this app is connected");
});

test("codes and HTTP statuses mean the same as in Go", async (t) => {
  const table = JSON.parse(readFileSync(new URL("../../../../wire/testdata/codes.json", import.meta.url), "utf8"));
  for (let code = 0, want; code < 65536; code++) {
    want = table.reconnect[code] ?? want;
    assert.equal(reconnect(code), want, code);
  }
  for (let status = 300; status < 600; status++) assert.equal(codeOfStatus(status), table.statuses[status] ?? 1006);
  for (const code of table.newToken) {
    const { node, room, first } = join(t, { token: () => "t" }), socket = await first, second = node.socket();
    await socket.refuse(code);
    await (await second).refuse(code);
    assert.equal(room.status, "closed");
  }
});

test("the close code selects the reconnect policy", async (t) => {
  const { node, first } = join(t);
  t.mock.timers.enable({ apis: ["setInterval", "setTimeout", "Date"] });
  const next = async (code) => {
    const again = node.socket();
    await node.sockets.at(-1).refuse(code);
    let came = false, waited = 0;
    again.then(() => came = true);
    for (;; waited += 50) {
      for (let i = 0; i < 20; i++) await null; // flush microtasks
      if (came) return { node: (await again).url.slice(5, 8), waited };
      t.mock.timers.tick(50);
    }
  };
  await first;
  assert.deepEqual(await next(4409), { node: "one", waited: 0 });
  const { waited, ...where } = await next(1013);
  assert.deepEqual(where, { node: "two" });
  assert.ok(waited >= 250, `${waited} ms`);
  assert.deepEqual(await next(1001), { node: "one", waited: 0 });
  assert.ok((await next(1013)).waited >= 500, "the pause grows");
});

test("a permanently rejected login closes the client", async (t) => {
  const asked = [];
  t.mock.method(globalThis, "fetch", async (url) => asked.push(url) && { ok: false, status: 401, json: async () => ({ message: "Not you" }) });
  const { room } = join(t, { token: undefined });
  await assert.rejects(room.ready, { name: "RoomError", code: 4002, message: "Not you" });
  assert.equal(asked.length, 2);
});

test("a client that logs in as a new user resends no message that may have been handled", async (t) => {
  t.mock.method(globalThis, "fetch", async () => Response.json({ token: "t" }));
  const { node, room, first, events } = join(t, { token: undefined });
  const socket = await first, next = node.socket();
  await socket.join();
  room.send("maybe handled");
  socket.end(4401);
  room.send("never sent");
  const again = await next, connect = await again.join();
  assert.deepEqual([connect.next, text((await again.frame()).payload)], [2, "never sent"]);
  assert.deepEqual(events.filter(([event]) => event === "lost"), [["lost", { from: 1, to: 1 }]]);
});

test("a client retries at least every five seconds, so that it can resume its session", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { node, first } = join(t, { nodes: "http://one" });
  let socket = await first;
  for (let i = 0; i < 8; i++) {
    const before = node.sockets.length;
    await socket.refuse(1006);
    await new Promise(setImmediate);
    t.mock.timers.tick(5000);
    await new Promise(setImmediate);
    assert.equal(node.sockets.length, before + 1);
    socket = node.sockets.at(-1);
  }
});
