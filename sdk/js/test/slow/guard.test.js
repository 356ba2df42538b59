// Two real clusters on one store.

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { directoryBucket, readRoom } from "../../backend/backend.js";
import { App, LONG_GRACE, startNode, until } from "../node.js";
import { appending, tempDir } from "../stores.js";

const nodes = await Promise.all([startNode(LONG_GRACE), startNode(LONG_GRACE)]);

test("a second cluster's backend stops without touching a room, and starts once the first has stopped", async (t) => {
  const [production, staging] = nodes.map((node) => new App(t, node)), dir = tempDir(t), store = directoryBucket(dir);
  const content = async () => String((await readRoom(store, "5"))?.content);
  const live = production.serve(appending, { store }), player = production.connect("5");
  player.send("a");
  await until(async () => await content() === "a");
  const { epoch } = await readRoom(store, "5");

  let loads = 0;
  const intruder = staging.serve({ ...appending, load: () => loads++ }, { store });
  await assert.rejects(intruder.ready, /in use by another cluster/);
  await assert.rejects(intruder.closed, /a store of its own/);
  player.send("b");
  await until(async () => await content() === "ab");
  assert.deepEqual([loads, (await readRoom(store, "5")).epoch], [0, epoch]);

  const unguarded = staging.serve(appending, { store, storeGuard: "off" });
  await unguarded.ready;
  await Promise.all([unguarded.close(), live.close()]);
  assert.deepEqual(readdirSync(`${dir}/store`), ["id"]);
  await staging.serve(appending, { store }).ready;
});

test("storeGuard is checked", (t) => {
  assert.throws(() => new App(t, nodes[0]).serve(appending, { storeGuard: true }), /invalid storeGuard/);
});
