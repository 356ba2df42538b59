// Reconnects over WebTransport, in fake time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../clock.js";
import { CONNECTED, HEARTBEAT_ACK, HELLO, encode } from "../../codec.js";
import { join } from "../fake.js";

const RTT = 80;
const trips = (count) => new Promise((resolve) => setTimeout(resolve, count * RTT));

/**
 * Installs a fetch that takes three round trips, as on a new connection, and a WebTransport that takes two, and one more to join.
 * All URLs lead to `network.node`, which may have a `hash`, be `down`, or have WebTransport turned `off`.
 */
function installNetwork(t) {
  const network = { node: {}, sessions: [], requestTimes: [] };
  t.mock.method(globalThis, "fetch", async () => {
    network.requestTimes.push(Date.now());
    await trips(3);
    const { hash, down, off } = network.node;
    if (down) throw new TypeError("Failed to fetch");
    return { ok: !off, json: async () => hash ? { url: "https://pinned", certificateHash: btoa(hash) } : {} };
  });

  t.after(() => delete globalThis.WebTransport);
  globalThis.WebTransport = class {
    state = "connecting";
    datagrams = { readable: new ReadableStream(), writable: new WritableStream() };
    closed = new Promise((resolve) => this.close = () => resolve(this.state = "closed"));

    constructor(url, { serverCertificateHashes: [pinned] = [] }) {
      const { hash, down, off } = network.node;
      network.sessions.push(this);
      this.ready = down || off ? new Promise(() => {}) : trips(2).then(() => {
        const isTrusted = hash === (pinned && String.fromCharCode(...pinned.value));
        this.state = isTrusted ? "open" : "failed";
        if (!isTrusted) throw new Error("Opening handshake failed");
      });
    }

    async createBidirectionalStream() {
      let node, reply = Uint8Array.of(...HELLO, ...encode({ type: CONNECTED, next: 1, down: 1 }));
      function write() {
        const bytes = reply;
        reply = encode({ type: HEARTBEAT_ACK });
        void trips(1).then(() => node.enqueue(bytes));
      }
      return { readable: new ReadableStream({ start: (controller) => node = controller }), writable: new WritableStream({ write }) };
    }
  };
  return network;
}

/** Joins rooms over WebTransport, and then replaces their node with `next`. */
async function loseNode(t, { first = {}, next = {}, rooms = 1, ...options } = {}) {
  const network = installNetwork(t);
  network.node = first;
  t.mock.method(Math, "random", () => 0); // no jitter
  const clients = Array.from({ length: rooms }, () => join(t, { unreliable: true, stayAtNode: true, ...options }));
  await until(() => clients.every(({ room }) => room.transport === "webtransport"));
  const joinedAt = Date.now();
  await until(() => Date.now() - joinedAt > 1000);

  network.node = next;
  network.requestTimes.length = 0;
  for (const session of network.sessions.splice(0)) session.close();
  await until(() => network.requestTimes.length === rooms);
  const states = () => network.sessions.map(({ state }) => state);
  return { ...clients[0], clients, network, states, elapsedTrips: () => (Date.now() - network.requestTimes[0]) / RTT };
}

for (const [name, nodes] of [["another URL", ["https://one", "https://two"]], ["the same name", ["https://one"]]]) {
  test(`a failover to ${name} takes three round trips`, async (t) => {
    const { room, states, elapsedTrips } = await loseNode(t, { nodes });
    await until(() => room.status === "connected");
    assert.deepEqual([elapsedTrips(), room.node, room.transport, states()], [3, nodes.at(-1), "webtransport", ["open"]]);
  });
}

test("a pinned certificate that has changed costs no failed handshake", async (t) => {
  const { room, states } = await loseNode(t, { nodes: "https://one", first: { hash: "old" }, next: { hash: "new" } });
  await until(() => room.status === "connected");
  assert.deepEqual([room.transport, states()], ["webtransport", ["open"]]);
});

test("a failover to a node with a pinned certificate keeps WebTransport", async (t) => {
  const { room, states } = await loseNode(t, { next: { hash: "own" } });
  await until(() => room.status === "connected");
  assert.deepEqual([room.transport, states()], ["webtransport", ["failed", "open"]]);
});

test("an early handshake that fails is retried once the node responds", async (t) => {
  const { room, network, states } = await loseNode(t, { next: { hash: "untrusted" } });
  network.node = {};
  await until(() => room.status === "connected");
  assert.deepEqual([room.transport, states()], ["webtransport", ["failed", "open"]]);
});

test("a node without WebTransport gets a WebSocket as soon as it says so", async (t) => {
  const { node, states, elapsedTrips } = await loseNode(t, { next: { off: true } });
  await until(() => node.sockets.length);
  assert.deepEqual([elapsedTrips(), states()], [3, ["closed"]]);
});

test("an outage costs one handshake, and the session returns to WebTransport", async (t) => {
  const { node, room, network, states } = await loseNode(t, { nodes: "https://one", next: { down: true } });
  for (let i = 0; i < 4; i++) {
    await until(() => node.sockets[i]);
    node.sockets[i].end();
  }
  network.node = {};
  await until(() => room.status === "connected");
  assert.deepEqual([room.transport, states()], ["webtransport", ["closed", "open"]]);
});

test("of the rooms that fail over together, only one starts its handshake early", async (t) => {
  const { clients, states } = await loseNode(t, { nodes: "https://one", rooms: 3 });
  assert.deepEqual(states(), ["connecting"]);
  await until(() => clients.every(({ room }) => room.status === "connected"));
  assert.deepEqual(states(), ["open", "open", "open"]);
});
