import assert from "node:assert/strict";
import { once } from "node:events";
import net from "node:net";
import { test } from "node:test";
import { serve } from "../../backend/backend.js";
import { encodeRegistration } from "../../backend/tunnel/bodies.js";
import { HEARTBEAT_ACK, HELLO, REGISTERED, encode } from "../../backend/codec.js";
import { Lease } from "../../backend/tunnel/lease.js";
import { App, startNode, until } from "../node.js";

const node = await startNode();

test("an invalid grace is rejected at once", () => {
  for (const grace of [0, 199, -1, 250.5, NaN, Infinity, "200", null]) {
    assert.throws(() => serve({ nodes: node.tunnel, secret: "secret", grace }, {}), /invalid grace .*: use an integer from 200/);
  }
});

test("the grace precedes the store in the list of kept rooms", () => {
  const registration = { incarnation: Buffer.alloc(16), capacity: 0, maxMessage: 1, texts: [], grace: 200, storeID: 9 };
  const entries = encodeRegistration(registration, []).subarray(-48, -16).toString("hex");
  assert.equal(entries, "fffffffffffffffd00000000000000c8" + "fffffffffffffffe0000000000000009");
});

test("a backend can only shorten the node's grace", async (t) => {
  for (const [grace, expected] of [[undefined, 1000], [200, 200], [60_000, 1000]]) {
    const app = new App(t, node);
    await app.serve({}, { grace }).ready;
    const { backends } = await (await fetch(`http://${node.admin}/v1/backends?app=${app.id}`)).json();
    assert.equal(backends[0].graceMillis, expected);
    assert.doesNotMatch(app.log, /too old/);
  }
});

test("at an older node, the lease is short and the backend warns once", async (t) => {
  const extend = t.mock.method(Lease.prototype, "extend"), payload = Buffer.alloc(24);
  [5000, 1 << 20, 900].forEach((n, i) => payload.writeUInt32BE(n, 12 + 4 * i)); // heartbeat, credit and lease
  const reply = Buffer.concat([HELLO, encode({ type: REGISTERED, payload }), encode({ type: HEARTBEAT_ACK, seq: 1, size: 900 })]);
  const server = net.createServer((socket) => socket.on("error", () => {}).once("data", () => socket.end(reply)));
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  const app = new App(t, { tunnel: `127.0.0.1:${server.address().port}` });
  app.serve({}, { grace: 200 });
  await until(() => extend.mock.callCount() >= 2);
  assert.deepEqual(extend.mock.calls.slice(0, 2).map((call) => call.arguments[1]), [180, 180]);
  assert.equal(app.log.match(/too old for the option grace/g).length, 1);
});
