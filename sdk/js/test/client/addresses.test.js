import assert from "node:assert/strict";
import { test } from "node:test";
import { addresses } from "../../client/api.js";
import { App, startNode } from "../node.js";

test("the items of a list of nodes are trimmed", async (t) => {
  assert.deepEqual(addresses("http://a, http://b/\r\n,".split(",")), ["http://a", "http://b"]);
  const node = await startNode();
  await new App(t, node).serve({}, { nodes: [` ${node.tunnel}\r\n`, ""] }).ready;
});
