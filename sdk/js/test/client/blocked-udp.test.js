// A network that starts to block UDP during a session, in fake time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../clock.js";
import { CONNECTED, HEARTBEAT_ACK, HELLO, encode } from "../../codec.js";
import { join } from "../fake.js";

/** Installs a WebTransport whose handshake takes `network.handshake` ms. Its node accepts the join, and then answers like a heartbeat's. */
function installWebTransport(t, network) {
  t.mock.method(globalThis, "fetch", async () => ({ ok: true, json: async () => ({}) }));
  t.after(() => delete globalThis.WebTransport);
  globalThis.WebTransport = class {
    ready = new Promise((resolve) => network.isBlocked || setTimeout(resolve, network.handshake));
    closed = new Promise((resolve) => network.drop = resolve);
    datagrams = { readable: new ReadableStream(), writable: new WritableStream() };
    close() {}

    async createBidirectionalStream() {
      let node, answer = Uint8Array.of(...HELLO, ...encode({ type: CONNECTED, next: 1, down: 1 }));
      function write() {
        if (!network.isBlocked) node.enqueue(answer);
        answer = encode({ type: HEARTBEAT_ACK });
      }
      return { readable: new ReadableStream({ start: (controller) => node = controller }), writable: new WritableStream({ write }) };
    }
  };
}

test("a slow handshake gets WebTransport at the first join, and a distant node at a later one", async (t) => {
  const network = { handshake: 4000 };
  installWebTransport(t, network);
  const { node, room } = join(t, { nodes: "http://one", unreliable: true });
  await until(() => room.status === "connected");

  network.handshake = 800;
  network.drop();
  await until(() => room.status === "reconnecting");
  await until(() => room.status === "connected");
  assert.deepEqual([room.transport, node.sockets.length], ["webtransport", 0]);
});

test("when UDP gets blocked, the session continues on a WebSocket within 4.5 s", async (t) => {
  const network = { handshake: 50 };
  installWebTransport(t, network);
  const { room, first } = join(t, { unreliable: true });
  void first.then((socket) => socket.join());
  await until(() => room.transport === "webtransport");
  setInterval(() => room.status === "connected" && room.send("position", { unreliable: true }), 50);

  const start = Date.now();
  await until(() => Date.now() - start >= 6000);
  network.isBlocked = true;
  const blockedAt = Date.now();
  await until(() => room.transport === "websocket");
  assert.ok(Date.now() - blockedAt <= 4500, `${Date.now() - blockedAt} ms`);
  t.diagnostic(`${Date.now() - blockedAt} ms`);
});
