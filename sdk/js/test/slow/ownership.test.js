// A real development node, and a store that another cluster has marked.

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { directoryBucket, readRoom } from "../../backend/backend.js";
import { App, LONG_GRACE, startNode, until } from "../node.js";
import { appending, tempDir } from "../stores.js";

const node = await startNode(LONG_GRACE);

test("a development node marks no store, and loads no room from that of another cluster", async (t) => {
  const app = new App(t, node), dir = tempDir(t), store = directoryBucket(dir);
  const content = async () => String((await readRoom(store, "5"))?.content);
  const first = app.serve(appending, { store }), player = app.connect("5");
  player.send("a");
  await until(async () => await content() === "a");
  await first.close();
  assert.deepEqual(readdirSync(`${dir}/store`), ["id"]);

  await store.create("store", "cluster-0000000001", Buffer.from(`00000007 ${"a".repeat(32)} 1 ${"a".repeat(32)}\n`));
  const errors = [], log = { info() {}, warn() {}, error: (line) => errors.push(line) };
  await app.serve(appending, { store, log }).ready;
  assert.match(errors.join(), /belongs to another cluster, aaaaaaaaaaaa.*adopt-store \d+/);
  player.send("b");
  assert.equal(await content(), "a");

  await store.delete("store", "cluster-0000000001");
  await until(async () => await content() === "ab");
});
