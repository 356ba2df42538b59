import assert from "node:assert/strict";
import { test } from "node:test";
import { serve } from "../../backend/backend.js";
import { NodeDialer, parseFallback } from "../../backend/network/nodes.js";
import { parseAddress } from "../../backend/network/dial.js";
import { App, LONG_GRACE, startNode, until } from "../node.js";

const node = await startNode(LONG_GRACE);
const fallback = { url: "wss://localhost", addresses: [node.client] };

test("a backend keeps its room at a fallback node while its own is down", async (t) => {
  const app = new App(t, node), own = await app.proxy();
  const handlers = { load: (room) => room.data = 0, message: (room, session) => session.send(String(++room.data)) };
  await app.serve(handlers, { nodes: own.address, fallback, tls: { ca: node.ca } }).ready;
  const client = app.connect("room");
  client.send("a");
  await until(() => client.received.length === 1);

  own.down = true;
  own.cut();
  client.send("b");
  await until(() => client.received.length === 2);
  assert.deepEqual(client.received, ["1", "2"]);
  assert.ok(app.log.includes(`attached to ${node.client}`), app.log);
});

test("a backend leaves a node that has sent it away, although that still accepts connections", async () => {
  for (const [url, want] of [[fallback.url, node.client], ["wss://other.test", node.tunnel]]) { // the certificate lacks the second name
    const dialer = new NodeDialer({ ca: node.ca }, true);
    dialer.fallBackTo(parseFallback({ ...fallback, url }));
    const dial = async () => {
      const { remote, socket } = await dialer.dial(parseAddress(node.tunnel), 5000);
      socket.destroy();
      return remote;
    };
    dialer.avoid({ remote: node.tunnel });
    await until(async () => await dial() === want);
    dialer.stop();
  }
});

test("an invalid fallback is rejected", () => {
  for (const invalid of [{ url: "example.com:7147" }, { addresses: ["example.com:443"] }, { addresses: "192.0.2.1:443" }, { url: undefined }]) {
    assert.throws(() => serve({ nodes: node.tunnel, secret: "secret", fallback: { ...fallback, ...invalid } }, {}), /invalid fallback/);
  }
});
