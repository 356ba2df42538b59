// This file has a node of its own, because it redirects the node's tunnel port.

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { test } from "node:test";
import { HOST, sharedNode } from "../../backend/testing/node.js";
import { startApp } from "../../backend/testing.js";
import { BINARY } from "../node.js";

process.env.TRUNKLINE = BINARY;

/** Returns the port of a proxy that passes the end of each connection on after a delay. */
async function closeLate(t, port) {
  const proxy = createServer({ allowHalfOpen: true }, (from) => {
    const to = connect(port, HOST);
    const closeSoon = () => setTimeout(() => [from, to].forEach((socket) => socket.destroy()), 300); // stands for a busy node
    for (const socket of [from, to]) socket.on("error", closeSoon).on("end", closeSoon);
    from.pipe(to, { end: false }).pipe(from);
  });
  await once(proxy.listen(0, HOST), "listening");
  t.after(() => void proxy.close());
  return proxy.address().port;
}

test("a request after a crash reaches the next backend on a busy node", async (t) => {
  const ports = await sharedNode();
  ports.tunnel = await closeLate(t, ports.tunnel);
  const app = await startApp(t, { load: (room) => room.data = room.saved?.toString(), save: (room) => room.data ?? "" }, { timeout: 30_000 });
  await app.do("room", (room) => room.data = "saved");
  await app.crash();
  assert.equal(await app.do("room", (room) => room.data), "saved");
});
