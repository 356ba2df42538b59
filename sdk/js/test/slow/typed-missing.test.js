// A typed room stays out of the store until it is created, and its `create` call still takes effect once.

import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { readRoom } from "../../backend/backend.js";
import { Room, call, refuse } from "../../rooms/server/rooms.js";
import { until } from "../node.js";
import { gatedBucket, idOf, start } from "../typed.js";

class Club extends Room {
  state = { log: [] };
  view() {
    return this.state.log;
  }
  create = call(z.string(), (name) => name ? this.state.log.push(name) : refuse("no-name"));
  peek = call(z.string(), (id) => this.ask(Club, id).ping());
  poke = call(z.string(), (id) => this.post(Club, id).ping());
  end = call(() => this.delete());
  ping() {}
  postFailed({ detail }) {
    this.state.log.push(detail);
  }
}

test("joins, failed creates, asks and posts leave no file for a missing room", async (t) => {
  const store = gatedBucket(), game = await start(t, { club: Club }, { store }), ann = game.as("ann"), club = ann.club("real"), missing = ann.club("1");
  await assert.rejects(missing.create(""), { code: "no-name" });
  await assert.rejects(missing.create(7), { code: "invalid-input" });
  await missing.close();
  await club.create("Chess");
  await assert.rejects(club.peek("2"), { code: "not-found" });
  await club.poke("3");
  await game.awaitPosts();
  assert.deepEqual(club.state, ["Chess", "not-found"]);
  for (const id of [1, 2, 3]) assert.equal(await readRoom(store, idOf(game.app.access.secret, `club:${id}`)), undefined);
});

for (const afterWrite of [false, true]) {
  test(`a create call takes effect once if the backend crashes ${afterWrite ? "after" : "before"} the first write`, async (t) => {
    const store = gatedBucket(), game = await start(t, { club: Club }, { store }), club = game.as("ann").club("1");
    const held = store.hold({ afterWrite }), created = club.create("Chess");
    await held;
    store.forget();
    await game.crash();
    assert.deepEqual([await created, await club.joined], [1, ["Chess"]]);
  });
}

test("a resent create runs neither after its reply nor in a deleted room's successor", async (t) => {
  const game = await start(t, { club: Club }), ann = await game.app.join("club:1", "ann");
  const message = (fields) => JSON.stringify({ page: "p", life: "new.earlier", settled: 1, ...fields });
  await ann.send(message({ n: 2, call: "create", input: "answered" }));
  await ann.send(message({ n: 3, call: "create", input: "open" }));
  await ann.send(message({ n: 4, settled: 2 }));
  assert.deepEqual((await game.stored("club:1")).state.log, ["open"]);

  await ann.send(message({ n: 5, call: "end" }));
  await ann.leave();
  await until(async () => !await game.stored("club:1"));
  const again = await game.app.join("club:1", "ann"), closed = new Promise((resolve) => again.on("close", resolve));
  again.post(message({ n: 3, call: "create", input: "open" }));
  assert.equal((await closed).message, "deleted");
});
