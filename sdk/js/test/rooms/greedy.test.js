// What one user's tabs and refused calls may cost a typed room. backend/fair-share.test.js covers CPU time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { memoryBucket } from "../../backend/testing/backend.js";
import { RealtimeRoom, Room, call, caller } from "../../rooms/server/rooms.js";
import { start, when } from "../typed.js";

function arenaOf(Base) {
  const viewers = [];
  class Arena extends Base {
    tickEvery = 50;
    state = { ticks: 0, hats: 0 };
    tick() { this.state.ticks++; }
    view() {
      viewers.push(`${this.user} ${caller().claims.role}`);
      return { ...this.state, user: this.user, role: caller().claims.role ?? null };
    }
    gift = call(() => ++this.state.hats, { rateLimit: { calls: 1, per: 3_600_000 } });
  }
  return { Arena, viewers };
}

async function openTabs(game, users) {
  const tabs = [];
  for (const user of users) {
    tabs.push(game.as(user).arena());
    await tabs.at(-1).joined;
  }
  return tabs;
}

for (const Base of [Room, RealtimeRoom]) {
  test(`a user's tabs share a view in a ${Base.name}, unless their tokens differ`, async (t) => {
    const { Arena, viewers } = arenaOf(Base), game = await start(t, { arena: Arena }), mod = { user: "bob", data: { role: "mod" } };
    const tabs = await openTabs(game, ["bob", mod, "ann", "bob", mod, "bob"]);
    viewers.length = 0;
    await game.tick("arena");
    assert.deepEqual(viewers, ["bob undefined", "bob mod", "ann undefined"]);
    assert.deepEqual(tabs.map(({ state }) => `${state.ticks} ${state.user} ${state.role}`),
      ["1 bob null", "1 bob mod", "1 ann null", "1 bob null", "1 bob mod", "1 bob null"]);
  });
}

test("a user's ninth tab in a real-time room closes the oldest, and nobody else's", async (t) => {
  const game = await start(t, { arena: arenaOf(RealtimeRoom).Arena }), tabs = await openTabs(game, ["ann", ...Array(8).fill("bob")]);
  await game.tick("arena");
  assert.deepEqual(tabs.map(({ status }) => status), Array(9).fill("connected"));

  tabs.push(...await openTabs(game, ["bob"]));
  await when(tabs[1], ({ status }) => status === "closed");
  await game.tick("arena");
  assert.equal(tabs[1].error.code, "too-many-tabs");
  assert.deepEqual(tabs.map(({ state }) => state.ticks), [2, 1, ...Array(8).fill(2)]);
});

test("a disconnected tab makes way before a connected one", async (t) => {
  const game = await start(t, { arena: arenaOf(RealtimeRoom).Arena }), tabs = await openTabs(game, Array(7).fill("bob"));
  await (await game.app.join("arena", "bob")).drop();
  tabs.push(...await openTabs(game, ["bob"]));
  await game.tick("arena");
  assert.deepEqual(tabs.map(({ state }) => state.ticks), Array(8).fill(1));
});

test("repeated rate-limited calls share a commit, and their refusals survive a crash", async (t) => {
  const bucket = memoryBucket(), writes = [];
  const store = { ...bucket, create: (folder, name, data) => (data.includes('"hats"') && writes.push(data), bucket.create(folder, name, data)) };
  const game = await start(t, { arena: arenaOf(RealtimeRoom).Arena }, { store }), [bob] = await openTabs(game, ["bob"]);
  const gift = () => bob.gift().catch(({ code }) => code);
  assert.deepEqual([await gift(), await gift()], [1, "rate-limited"]);

  const began = performance.now(), refusals = [];
  writes.length = 0;
  for (let i = 0; i < 20; i++) {
    refusals.push(gift());
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
  assert.deepEqual(await Promise.all(refusals), Array(20).fill("rate-limited"));
  assert.ok(writes.length >= 1 && writes.length <= 1 + (performance.now() - began) / 1000, `${writes.length} writes`);

  const pending = gift();
  await new Promise((resolve) => setTimeout(resolve, 100));
  await game.crash();
  assert.deepEqual([await pending, bob.state.hats], ["rate-limited", 1]);
});
