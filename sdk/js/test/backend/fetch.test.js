// HTTP requests through a real node. request.test.js and keyed.test.js check the backend's rules frame by frame.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { createSecureContext } from "node:tls";
import WebSocket from "ws";
import { fetchRoom, issueToken } from "../../backend/backend.js";
import { App, LONG_GRACE, memoryBucket, startNode, until } from "../node.js";

const node = await startNode(LONG_GRACE), url = `http://${node.client}`;

/** Starts a backend of a new app. `ask` calls `fetchRoom`. */
async function start(t, handlers, options) {
  const app = new App(t, node), backend = app.serve(handlers, options);
  await backend.ready;
  return { app, backend, ask: (path, init, room = "lobby") => fetchRoom({ url, secret: app.secret }, room, path, init) };
}

test("fetchRoom reaches a room as a server, which no user's token does", async (t) => {
  const { app, ask } = await start(t, {
    async request(room, request, { user, server }) {
      const { pathname, search } = new URL(request.url);
      return Response.json([room.name, pathname + search, request.headers.get("authorization"), (await request.text()).length, user, server]);
    },
  });
  const posted = await ask("/a b?c=d", { method: "POST", body: "x".repeat(100_000) }, "Team/ü 1");
  assert.deepEqual(await posted.json(), ["Team/ü 1", "/a%20b?c=d", null, 100_000, "server", true]);
  assert.deepEqual(await (await ask("?c=d", { headers: { authorization: "Basic x" } })).json(), ["lobby", "/?c=d", "Basic x", 0, "server", true]);
  const asUser = await fetch(`${url}/room/lobby?token=${issueToken(app.secret, { user: "server" })}`);
  assert.deepEqual(await asUser.json(), ["lobby", "/", null, 0, "server", false]);
});

test("fetchRoom trusts the CA in tls, but not after a redirect to another origin", async (t) => {
  const port = node.client.split(":")[1];
  const { app } = await start(t, {
    async request(room, request) {
      const to = new URL(request.url).searchParams.get("to");
      return to ? new Response(null, { status: 307, headers: { location: to } }) : new Response(`got ${await request.text()}`);
    },
  });
  const post = (tls, path) => fetchRoom({ url: `https://localhost:${port}`, secret: app.secret, tls }, "lobby", path, { method: "POST", body: "hi" });
  const isUntrusted = ({ cause }) => /CERT|SIGNATURE/.test(cause.code);
  await assert.rejects(post(undefined), isUntrusted);
  assert.equal(await (await post({ ca: node.ca }, "/?to=/moved")).text(), "got hi");
  await assert.rejects(post({ ca: node.ca }, `/?to=https://127.0.0.1:${port}/readyz`), isUntrusted);
});

test("fetchRoom keeps its connection for equal tls options, and for no others", async (t) => {
  const server = createServer((request, response) => response.end(String(request.socket.remotePort))).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const portOf = async (tls) => (await fetchRoom({ url: `http://127.0.0.1:${server.address().port}`, secret: "secret", tls }, "a")).text();
  const first = await portOf({ ca: [Buffer.from(node.ca)] });
  assert.equal(await portOf({ ca: [Buffer.from(node.ca)] }), first);
  assert.notEqual(await portOf({ ca: [node.ca], rejectUnauthorized: false }), first);
  assert.notEqual(await portOf({ secureContext: createSecureContext() }), await portOf({ secureContext: createSecureContext() }));
});

test("fetchRoom rejects bad arguments", async () => {
  const access = { url, secret: "secret" };
  for (const [error, ...args] of [
    [/invalid url/, { ...access, url: node.client }, "a"], [/unknown option nodes/, { nodes: url }, "a"], [/room must be/, access, ""],
    [/invalid tls/, { ...access, tls: true }, "a"], [/mutually exclusive/, { ...access, tls: {} }, "a", "", { dispatcher: {} }],
    [/leads out/, access, ".."], [/leads out/, access, "a", "/%2e%2e/ab"], [/parameter token/, access, "a", "?token=1"],
  ]) await assert.rejects(fetchRoom(...args), error);
});

test("a large body arrives whole, and a client that leaves cancels its stream", async (t) => {
  let canceled = false;
  const { ask } = await start(t, {
    request: (_, request) => new Response(request.url.endsWith("large") ? Buffer.alloc(3 << 20) : new ReadableStream({ cancel: () => canceled = true })),
  });
  assert.equal((await (await ask("/large")).arrayBuffer()).byteLength, 3 << 20);
  await (await ask("/silent")).body.cancel();
  await until(() => canceled);
});

test("moves, releases and a shutdown cost no request, and apply none twice", async (t) => {
  const store = memoryBucket(), counts = [], handlers = {
    load: (room) => room.data = Number(room.saved ?? 0),
    request: (room) => Response.json(++room.data),
    save: (room) => String(room.data),
  };
  const { app, ask, backend } = await start(t, handlers, { store }), backends = [backend, app.serve(handlers, { store })];
  await backends[1].ready;
  const current = () => until(() => backends.find(({ rooms }) => rooms.length));
  async function move() {
    const post = { method: "POST", headers: { "content-type": "application/json" } };
    await until(async () => (await fetch(`http://${node.admin}/v1/rooms/lobby/move?app=${app.id}`, post)).ok);
  }
  let running = true;
  const posting = Promise.all([1, 2, 3, 4].map(async () => {
    while (running) counts.push(await (await ask("/", { method: "POST" })).text());
  }));
  t.after(() => running = false);
  for (const event of [() => {}, move, async () => (await current()).rooms[0].release(), async () => (await current()).close()]) {
    await event();
    const before = counts.length;
    await until(() => counts.length > before + 8);
  }
  running = false;
  await posting;
  assert.deepEqual(counts.sort((a, b) => a - b), counts.map((_, i) => String(i + 1)));
});

test("a plain WebSocket shows its request, and gets its subprotocol", async (t) => {
  const { app } = await start(t, {
    join: (_, session) => session.send(new URL(session.request.url).pathname),
    message: (room, _, message) => room.broadcast(message),
  });
  const socket = new WebSocket(`ws://${node.client}/room/lobby/doc?token=${issueToken(app.secret, { user: "ann" })}`, ["chat", "other"]);
  t.after(() => socket.terminate());
  assert.equal(String((await once(socket, "message"))[0]), "/doc");
  socket.send(Buffer.of(1, 0xff));
  assert.deepEqual([socket.protocol, ...await once(socket, "message")], ["chat", Buffer.of(1, 0xff), true]);
});
