// What a room's record keeps of clients that are idle or have left.

import assert from "node:assert/strict";
import { test } from "node:test";
import WebSocket from "ws";
import { issueToken, openStore } from "../../backend/backend.js";
import { memoryBucket } from "../../backend/testing/backend.js";
import { DATA, RESUMED } from "../../codec.js";
import { connect } from "../../rooms/page/client.js";
import { Link } from "../../rooms/page/link.js";
import { Room, call, handlersOf } from "../../rooms/server/rooms.js";
import { App, LONG_GRACE, startNode, until } from "../node.js";
import { open, startRouter } from "../router.js";

const node = await startNode(LONG_GRACE);
const lastCommit = async (store, id) => (await openStore(store, id, 2n ** 64n - 1n)).state;

test("visitors who close leave neither replies nor message numbers in the record", async (t) => {
  class Lobby extends Room {
    state = { count: 0 };
    news = call(() => ++this.state.count);
  }
  const app = new App(t, node), store = memoryBucket();
  await app.serve(handlersOf({ lobby: Lobby }), { store }).ready;
  const enter = (user) => connect({ nodes: `http://${node.client}`, app: app.id, WebSocket, token: issueToken(app.secret, { user }) });

  const last = await enter("last");
  t.after(() => last.close());
  await last.lobby().joined;
  for (const user of ["ann", "bob", "eve"]) {
    const visitor = await enter(user);
    await visitor.lobby().news();
    await visitor.close();
  }
  assert.equal(await last.lobby().news(), 4);

  const { content, handled } = await lastCommit(store, "lobby");
  assert.deepEqual(JSON.parse(content).replies.map(([user]) => user), ["last"]);
  assert.deepEqual(handled.map(({ client }) => client.slice(32)), ["last"]);
});

for (const [when, flags, elapsed, kept] of [["on its first connection", 0, 0, 0], ["soon after a reconnect", RESUMED, 599_000, 1], ["long after a reconnect", RESUMED, 601_000, 0]]) {
  test(`a client that is marked as acknowledged ${when} ${kept ? "stays in" : "leaves"} the record`, async (t) => {
    const store = memoryBucket(), now = performance.now.bind(performance), texts = [];
    let committed;
    const message = (room, session, data) => {
      texts.push(String(data));
      if (texts.at(-1) === "acked") session.markAcknowledged();
      committed = room.committed();
    };
    const { receive } = startRouter({ message, save: () => texts.join() }, store);
    const send = async (seq, text) => {
      receive({ type: DATA, seq, payload: Buffer.from(text) });
      await until(() => texts.length === seq);
      assert(await committed);
    };

    receive({ ...open, flags });
    await send(1, "move");
    t.mock.method(performance, "now", () => now() + elapsed);
    await send(2, "acked");
    assert.equal((await lastCommit(store, "2")).handled.length, kept);
  });
}

test("a confirmation that a later call has overtaken keeps the client in the record", async (t) => {
  const app = new App(t, node), store = memoryBucket();
  await app.serve(handlersOf({ lobby: class extends Room { news = call(() => 1); } }), { store }).ready;
  const [late, other] = ["late", "other"].map((user) => app.connect("lobby", { user }));
  for (const message of [{ n: 1, settled: 0 }, { n: 2, settled: 1, call: "news" }, { settled: 1, acked: true }]) late.send(JSON.stringify({ page: "a", ...message }));
  await until(() => !late.buffered);
  other.send(JSON.stringify({ page: "b", n: 1, settled: 0 }));
  await until(() => !other.buffered);
  assert.deepEqual((await lastCommit(store, "lobby")).handled.map(({ client }) => client.slice(32)), ["late", "other"]);
});

/** Returns a link whose call has just been answered, and a function that lets time pass and returns the confirmations so far. */
async function answeredLink(t, buffered) {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const sent = [], connection = { status: "connected", buffered, send: (text, how) => sent.push({ ...JSON.parse(text), ...how }), async close() {} };
  const link = new Link(() => connection, {}), receive = (message) => link.receive(JSON.stringify(message));
  link.open();
  link.noteConnection(true, undefined);
  receive({ sync: 1, version: 1, life: "a", view: {} });
  const called = link.call("a");
  receive({ replies: [{ n: 2 }] });
  await called;

  async function after(ms) {
    for (let left = ms; left > 0; left -= 10) {
      await new Promise(setImmediate);
      t.mock.timers.tick(10);
    }
    await new Promise(setImmediate);
    assert(sent.every(({ n, unreliable }) => !n === Boolean(unreliable)), "`close` would wait for a reliable confirmation");
    return sent.filter(({ n }) => !n).map(({ settled, acked }) => [settled, acked]);
  }
  return { link, connection, after };
}

test("an idle page confirms once, and not again when it closes", async (t) => {
  const { link, after } = await answeredLink(t, 0);
  assert.deepEqual([await after(1990), await after(10)], [[], [[2, true]]]);
  await link.close();
  assert.deepEqual(await after(5000), [[2, true]]);
});

test("a closing page claims acknowledgements only if they arrive", async (t) => {
  const { link, after } = await answeredLink(t, 50);
  void link.close();
  assert.deepEqual(await after(10), [[2, undefined]]);
});

test("a page confirms nothing while a call is open or it is disconnected", async (t) => {
  const { link, connection, after } = await answeredLink(t, 50);
  link.call("b").catch(() => {});
  assert.deepEqual(await after(3000), []);

  connection.status = "reconnecting";
  void link.close();
  assert.deepEqual(await after(6000), []);
});
