import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";
import { test } from "node:test";
import { openStore } from "../../backend/backend.js";
import { HANDLED, ROOM_STORE } from "../../backend/tunnel/bodies.js";
import { DATA, ROOM_RELEASE } from "../../codec.js";
import { App, LONG_GRACE, memoryBucket, startNode, until } from "../node.js";
import { open, startRouter } from "../router.js";

const node = await startNode(LONG_GRACE);

/** Moves a room to the other backend, and returns the error message, if any. It retries while the room's row is tentative. */
async function move(app, room) {
  const request = { method: "POST", headers: { "content-type": "application/json" } };
  const { error } = await (await fetch(`http://${node.admin}/v1/rooms/${room}/move?app=${app.id}`, request)).json();
  return error?.code === "not_yet" ? move(app, room) : error?.message;
}

/** Starts two backends that share a saved list of messages. */
async function servePair(app, state) {
  const handlers = {
    load: (room) => room.data = [...state.saved],
    message: (room, session, message) => session.send(String(room.data.push(String(message)))),
    async save(room) {
      if (state.failure) throw state.failure;
      state.saved = [...room.data];
    },
  };
  await Promise.all([app.serve(handlers).ready, app.serve(handlers).ready]);
}

test("a room moves under load, and each message is handled once", async (t) => {
  const app = new App(t, node), state = { saved: [] }, sent = [];
  await servePair(app, state);
  const client = app.connect("lobby"), timer = setInterval(() => client.send(String(sent.push(String(sent.length + 1)))), 1);
  t.after(() => clearInterval(timer));
  for (let moves = 0; moves < 6; moves++) {
    const replies = client.received.length;
    await until(() => client.received.length > replies);
    assert.equal(await move(app, "lobby"), undefined);
  }
  clearInterval(timer);
  await until(() => client.received.length >= sent.length);
  assert.deepEqual(client.received, sent);
  await client.close();
  for (let moves = 0; moves < 2; moves++) assert.equal(await move(app, "lobby"), undefined); // the second backend has not loaded the room
  assert.deepEqual(state.saved, sent);
});

test("a room stays if save throws", async (t) => {
  const app = new App(t, node);
  await servePair(app, { saved: [], failure: new Error("disk full") });
  const client = app.connect("lobby");
  client.send("a");
  await until(() => client.received.length);
  assert.match(await move(app, "lobby"), /could not save/);
  client.send("b");
  await until(() => client.received.length === 2);
  assert.deepEqual(client.received, ["1", "2"]);
  assert.match(app.log, /disk full/);
});

test("a room stays if its backend has no save handler", async (t) => {
  const app = new App(t, node), handlers = { join: (_, session) => session.send("hello") };
  await Promise.all([app.serve(handlers).ready, app.serve(handlers).ready]);
  const client = app.connect("lobby");
  await until(() => client.received.length);
  assert.match(await move(app, "lobby"), /no save handler/);
});

test("a room moves only to a backend with the same store", async (t) => {
  const shared = memoryBucket(), handlers = { join: (_, session) => session.send("hello"), save: () => "" };
  for (const [first, second, result] of [[memoryBucket(), memoryBucket(), /another store/], [memoryBucket(), undefined, /no store/], [shared, shared, /^moved$/]]) {
    const app = new App(t, node);
    app.serve(handlers, { store: first });
    const client = app.connect("lobby");
    await until(() => client.received.length);
    await app.serve(handlers, { store: second }).ready;
    assert.match(await move(app, "lobby") ?? "moved", result);
  }
});

test("a moved room skips handled messages, and passes the numbers on", async () => {
  const calls = [], { frames, receive } = startRouter({ message: (_, __, message) => calls.push(String(message)), save: () => calls.push("save") });
  receive(
    { type: HANDLED, index: 9, user: Buffer.from("absent") }, { type: HANDLED, index: 1 }, open,
    { type: DATA, seq: 1, payload: Buffer.from("resent") }, { type: DATA, seq: 2, payload: Buffer.from("new") }, { type: ROOM_STORE },
  );
  await until(() => frames.at(-1)?.type === ROOM_RELEASE);
  assert.deepEqual(calls, ["new", "save"]);
  const handled = frames.filter(({ type }) => type === HANDLED);
  assert.deepEqual(handled.map(({ user, client, index }) => `${user} ${client[15]} ${index}`), ["absent 7 9", "Zoë 7 2"]);
});

test("a stored room is released if a move finds it fenced", async () => {
  let saves = 0;
  const store = memoryBucket(), { router, frames, receive } = startRouter({ join: () => openStore(store, "2", 2n), save: () => `${saves++}` }, store);
  await (await openStore(store, "2", 1n)).writer.commit({ content: Buffer.from("stored") });
  receive(open, { type: ROOM_STORE });
  for (let i = 0; i < 2; i++) await router.rooms.get(2n).idle(); // the move queues the release
  assert.deepEqual(frames.slice(-2).map(({ type }) => type), [ROOM_STORE, ROOM_RELEASE]);
});

// The backend drops its queued messages, so the node must not take the release for the end of a move.
test("a stopping backend completes no move", async () => {
  const { router, frames, receive } = startRouter({ join: () => router.stopping = true, save() {} });
  receive(open, { type: DATA, seq: 1, payload: Buffer.from("dropped") }, { type: ROOM_STORE });
  for (let i = 0; i < 2; i++) await router.rooms.get(2n).idle();
  assert(!frames.some(({ type }) => type === ROOM_RELEASE));
});

test("only a backend with a save handler tells the node that it saves rooms", async (t) => {
  const server = net.createServer().listen(0, "127.0.0.1").unref();
  await once(server, "listening");
  for (const handlers of [{}, { save() {} }]) {
    const backend = new App(t, node).serve(handlers, { nodes: `127.0.0.1:${server.address().port}` });
    const [socket] = await once(server, "connection"), [hello] = await once(socket, "data");
    assert.equal(hello[9] & 32, handlers.save ? 32 : 0);
    await backend.close();
    socket.destroy();
  }
});
