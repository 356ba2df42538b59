import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { CloseError, issueToken, serve } from "../../backend/backend.js";
import { App, LONG_GRACE, startNode, until } from "../node.js";

const node = await startNode(LONG_GRACE, "--max-message=15MiB");
const echo = { message: (_, session, message) => session.send(message) };
const numbers = (count) => Array.from({ length: count }, (_, i) => String(i));

async function roundTrip(client, text) {
  client.send(text);
  await until(() => client.received.includes(text));
}

test("a room is created, joined, left and released over TLS", async (t) => {
  const app = new App(t, node), calls = [];
  await app.serve({
    create: (_, user, data) => calls.push(`create ${user} ${data.length}`),
    join: (room, { user, name, info }) => calls.push(`join ${room.id} ${user} ${name} ${info.data.team} ${info.transport} ${info.address}`),
    message: (_, { user }, message) => calls.push(`message ${user} ${message}`),
    leave(room) {
      calls.push(`leave ${room.sessions.length}`);
      room.release();
    },
    release: (room) => calls.push(`release ${room.signal.aborted}`),
  }, { plain: false, tls: { ca: node.ca } }).ready;
  const id = await app.create("x".repeat(50_000)), client = app.connect(id, { user: "7", name: "Zoë", data: { team: "red" } });
  client.send("hello");
  await until(() => client.buffered === 0);
  await client.close();
  await until(() => calls.length === 5);
  assert.deepEqual(calls, ["create ann 50000", `join ${id} 7 Zoë red websocket 127.0.0.1`, "message 7 hello", "leave 0", "release true"]);
});

test("a broadcast reaches the joining session, and can skip a session", async (t) => {
  const app = new App(t, node);
  app.serve({
    join: (room) => room.broadcast(`${room.sessions.length} in ${room.name}`),
    message: (room, session, message) => room.broadcast(message, { except: session }),
  });
  const ann = app.connect("Café №7");
  await until(() => ann.received.length);
  const bob = app.connect("Café №7", { user: "bob" });
  bob.send("from bob");
  await until(() => ann.received.length === 3);
  ann.send("from ann");
  await until(() => bob.received.includes("from ann"));
  assert.deepEqual(ann.received, ["1 in Café №7", "2 in Café №7", "from bob"]);
  assert.deepEqual(bob.received, ["2 in Café №7", "from ann"]);
});

test("a waiting handler delays only its own room and acknowledgements", async (t) => {
  const app = new App(t, node), filler = ".".repeat(10_000);
  let proceed, started = 0;
  app.serve({
    async message(room, session, message) {
      if (room.name === "slow" && started++ === 0) await new Promise((resolve) => proceed = resolve);
      session.send(String(message).replace(filler, ""));
    },
  });
  const slow = app.connect("slow");
  for (const n of numbers(400)) slow.send(n + filler); // four times the room's credit
  const { buffered } = slow;
  await until(() => proceed);
  await roundTrip(app.connect("fast"), "hello");
  const whileWaiting = [started, slow.buffered];
  proceed();
  assert.deepEqual(whileWaiting, [1, buffered]);
  await until(() => slow.received.length === 400 && slow.buffered === 0);
  assert.deepEqual(slow.received, numbers(400));
});

test("messages larger than the credit arrive whole in several rooms", async (t) => {
  const app = new App(t, node);
  app.serve(echo);
  await Promise.all(["a", "b", "c"].map(async (name) => {
    const client = app.connect(name);
    for (const size of [0, 32_768, 32_769, 65_536, 3_000_000, 2_000_000]) await roundTrip(client, "".padEnd(size, name + "123456"));
  }));
});

test("an exception is logged with its stack, and reloads only its room", async (t) => {
  const app = new App(t, node), loads = [];
  app.serve({
    load: (room) => loads.push(room.name),
    async message(_, session, message) {
      if (String(message) === "bad") throw new Error("a bug");
      session.send(message);
    },
    error: () => "reload",
  });
  const other = app.connect("other");
  await roundTrip(other, "before");
  const client = app.connect("buggy");
  client.send("bad");
  await roundTrip(client, "after");
  await roundTrip(other, "after");
  assert.match(app.log, /exception in message of room buggy: Error: a bug\n.*backend\.test\.js/);
  assert.deepEqual(loads, ["other", "buggy", "buggy"]);
});

test("handlers choose the close code and the reason", async (t) => {
  const app = new App(t, node), left = [];
  app.serve({
    load(room) {
      if (room.name === "missing") throw new CloseError(4000, "No such game");
    },
    join(room, session) {
      if (room.name === "full") throw new CloseError(4600, "é".repeat(100));
      session.close(4601, "Bye");
    },
    leave: (room) => left.push(room.name),
  });
  for (const [room, code, reason] of [["missing", 4000, "No such game"], ["full", 4600, "é".repeat(61)], ["kick", 4601, "Bye"]]) {
    const client = app.connect(room);
    await until(() => client.status === "closed");
    assert.deepEqual(client.why, { code, reason, final: true });
  }
  assert.deepEqual(left, ["kick"]);
});

test("each message is handled once and in order while the tunnel breaks", async (t) => {
  const app = new App(t, node), proxy = await app.proxy(), calls = [];
  app.serve({
    load: () => calls.push("load"),
    join: () => calls.push("join"),
    async message(_, session, message) {
      if (Number(message) % 100 === 50) proxy.cut();
      await nextTurn();
      calls.push(String(message));
      session.send(message);
    },
  }, { nodes: proxy.address });
  const client = app.connect("lobby");
  for (const n of numbers(500)) client.send(n);
  await until(() => client.buffered === 0 && client.received.length >= 500);
  assert.deepEqual([client.received, client.gaps], [numbers(500), 0]);
  assert.deepEqual(calls, ["load", "join", ...numbers(500)]);
});

test("a backend without a tunnel delivers its messages, closes and leaves after it reconnects", async (t) => {
  const app = new App(t, node), proxy = await app.proxy(), left = [];
  const backend = app.serve({ leave: (_, { user }) => left.push(user) }, { nodes: proxy.address, rejoinWait: 1000 });
  const [stays, kicked, quits] = ["stays", "kicked", "quits"].map((user) => app.connect("lobby", { user }));
  await until(() => backend.rooms[0]?.sessions.length === 3);
  const [room] = backend.rooms;
  proxy.down = true;
  proxy.cut();
  await until(() => app.log.includes("detached"));
  assert.equal(room.broadcast("kept"), true);
  room.sessions.find(({ user }) => user === "kicked").close(4600);
  await quits.close();
  proxy.down = false;
  await until(() => stays.received.length && kicked.why?.code === 4600 && left.includes("kicked") && left.includes("quits"));
  assert.deepEqual([stays.received, stays.gaps], [["kept"], 0]);
});

test("a client that loses its connection resumes its session and misses nothing", async (t) => {
  const app = new App(t, node), proxy = await app.proxy(node.client), calls = [], bytes = Buffer.from("a");
  const backend = app.serve({ join: () => calls.push("join"), leave: () => calls.push("leave") }, { rejoinWait: 60_000 });
  const client = app.connect("lobby", {}, { nodes: `http://${proxy.address}` });
  await until(() => backend.rooms[0]?.sessions.length && client.status === "connected");
  const [room] = backend.rooms, [session] = room.sessions;
  proxy.down = true;
  proxy.cut();
  await until(() => client.status === "reconnecting");
  session.send(bytes);
  bytes[0]++; // the backend keeps a copy
  room.broadcast("not for the client", { except: session });
  room.broadcast(bytes);
  proxy.down = false;
  await until(() => client.received.length === 2);
  assert.deepEqual([client.received, client.gaps, calls], [["a", "b"], 0, ["join"]]);
  await client.close();
  await until(() => calls.includes("leave"));
});

test("a gap names the messages that exceeded the option keep", async (t) => {
  const app = new App(t, node), proxy = await app.proxy(), gaps = [];
  const backend = app.serve({}, { nodes: proxy.address, keep: 200 }), client = app.connect("lobby");
  client.on("gap", (gap) => gaps.push(gap));
  await until(() => backend.rooms[0]?.sessions.length);
  proxy.down = true;
  proxy.cut();
  await until(() => app.log.includes("detached"));
  for (const n of numbers(10)) backend.rooms[0].broadcast(n);
  proxy.down = false;
  await until(() => gaps.length);
  assert.deepEqual(gaps, [{ from: 1, to: 10, certain: true }]);
});

test("a session ends if its client does not return within rejoinWait", async (t) => {
  const app = new App(t, node), proxy = await app.proxy(node.client), calls = [];
  app.serve({ join: () => calls.push("join"), leave: () => calls.push("leave") }, { rejoinWait: 50 });
  const client = app.connect("lobby", {}, { nodes: `http://${proxy.address}` });
  await until(() => calls.length && client.status === "connected"); // the backend can learn of the join first
  proxy.down = true;
  proxy.cut();
  await until(() => calls.includes("leave"));
  proxy.down = false;
  await until(() => client.gaps === 1 && calls.length === 3);
});

test("close moves a busy room without losing or repeating a message", async (t) => {
  const app = new App(t, node), handled = [];
  let room;
  const first = app.serve({
    load: (loaded) => room = loaded,
    async message(_, __, message) {
      if (String(message) === "50") first.close();
      await nextTurn();
      handled.push(String(message));
    },
  });
  const client = app.connect("lobby");
  for (const n of numbers(100)) client.send(n);
  await first.closed;
  assert.equal(await room.do(assert.fail), false);
  app.serve({ message: (_, __, message) => handled.push(String(message)) });
  await until(() => client.buffered === 0);
  assert.deepEqual(handled, numbers(100));
});

test("close runs the waiting handlers and delivers the queued output", async (t) => {
  const app = new App(t, node);
  let proceed;
  const backend = app.serve({}), client = app.connect("lobby");
  await until(() => backend.rooms[0]?.sessions.length);
  const [room] = backend.rooms;
  room.do(() => new Promise((resolve) => proceed = resolve));
  for (let i = 0; i < 3; i++) room.do(() => room.broadcast("x".repeat(200_000)));
  await until(() => proceed);
  const closed = backend.close();
  proceed();
  await closed;
  await until(() => client.received.length === 3);
});

test("a client retries after load has thrown", async (t) => {
  const app = new App(t, node);
  let loads = 0;
  app.serve({ ...echo, load: () => assert.ok(loads++, "the database is down") });
  const client = app.connect("lobby");
  client.send("hello");
  await until(() => client.received.length || client.status === "closed");
  assert.deepEqual(client.received, ["hello"]);
});

test("a CloseError in message closes the session after acknowledging the message", async (t) => {
  const app = new App(t, node), handled = [];
  app.serve({
    message(_, __, message) {
      handled.push(String(message));
      throw new CloseError(4100, "Come back later");
    },
    leave: (room) => room.release(),
  });
  const client = app.connect("lobby");
  client.send("pay");
  await until(() => client.why?.code === 4100);
  assert.deepEqual([handled, client.buffered], [["pay"], 0]);
});

test("a closed session misses the broadcasts that follow in the same handler", async (t) => {
  const app = new App(t, node);
  app.serve({
    message(room, session) {
      room.broadcast("before");
      session.close(4600);
      room.broadcast("after");
    },
  });
  const client = app.connect("lobby");
  client.send("cheat");
  await until(() => client.status === "closed");
  assert.deepEqual(client.received, ["before"]);
});

test("a send fails with advice if the message is invalid or the buffer is full", async (t) => {
  const app = new App(t, node), backend = app.serve({});
  app.connect("lobby");
  await until(() => backend.rooms[0]?.sessions.length);
  const [room] = backend.rooms, [except] = room.sessions, large = Buffer.alloc(15 << 20);
  assert.throws(() => room.broadcast({}), /JSON.stringify/);
  assert.throws(() => room.broadcast(Buffer.alloc(16 << 20)), /send it in parts/);
  assert.throws(() => room.broadcast(large, { unreliable: true }), /limit of 32768/);
  for (let i = 0; i < 4; i++) room.broadcast(large, { except });
  assert.throws(() => room.broadcast(large), { name: "QuotaExceededError" });
  assert.ok(await room.do(() => room.broadcast(large, { except })), "room.do waits for space");
});

test("connection failures name their fix", async (t) => {
  for (const [options, advice] of [
    [{ nodes: "127.0.0.1:1" }, "trunkline dev"],
    [{ nodes: node.client }, "tunnel port"],
    [{ plain: false }, "tls.ca"],
  ]) {
    const app = new App(t, node);
    app.serve({}, options);
    await until(() => app.log.includes(advice));
    assert.ok(!app.log.includes(app.secret));
  }
  const app = new App(t, await startNode("--apps=listed"));
  await assert.rejects(app.serve({}).closed, { code: 4502, message: /trunkline apps create/ });
});

test("invalid options and claims name their field", () => {
  const options = { nodes: "localhost:7147", secret: "s" };
  assert.throws(() => serve({ ...options, nodes: "tcp://localhost:8080" }, {}), /use HOST:PORT/);
  assert.throws(() => serve({ ...options, secret: undefined }, {}), /secret must be a string/);
  assert.throws(() => serve({ ...options, name: "x".repeat(257) }, {}), /name must be 1 to 256 bytes/);
  assert.throws(() => serve({ ...options, regoin: "eu" }, {}), /unknown option regoin/);
  assert.throws(() => serve(options, { onMessage() {} }), /unknown handler onMessage/);
  assert.throws(() => issueToken("s", { user: 7 }), /user must be a string/);
  assert.throws(() => issueToken("s", { user: "\ud800" }), /user must be valid Unicode/);
  assert.throws(() => issueToken("s", { user: "ann", name: "é".repeat(129) }), /name must be 0 to 256 bytes, got 258/);
  assert.throws(() => issueToken("s", { user: "ann", lifetime: 3_600_000 }), /invalid lifetime/);
});
