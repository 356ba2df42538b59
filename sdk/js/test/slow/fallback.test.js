import assert from "node:assert/strict";
import { test } from "node:test";
import { App, LONG_GRACE, startNode, until } from "../node.js";

test("a backend returns from a fallback node that is as near as its own", async (t) => {
  const node = await startNode(LONG_GRACE), app = new App(t, node), own = await app.proxy();
  const attachments = () => [...app.log.matchAll(/attached to (\S+)/g)].map(([, address]) => address);
  await app.serve({}, { nodes: own.address, fallback: { url: "wss://localhost", addresses: [node.client] }, tls: { ca: node.ca } }).ready;

  own.down = true;
  own.cut();
  await until(() => attachments().length === 2);
  own.down = false;
  await until(() => attachments().length === 3);
  assert.deepEqual(attachments(), [own.address, node.client, own.address]);
});
