import assert from "node:assert/strict";
import { test } from "node:test";
import { block } from "../../../../test/jsbubble/clock.mjs";
import { DATA } from "../../codec.js";
import { until } from "../clock.js";
import { open, startRouter } from "../router.js";

/**
 * Lets each user send `count` messages to a room of their own, each of which blocks the thread for `cost` ms. One more room ticks every
 * 10 ms, unless `ticking` is false. Returns the time until the last message, and the number of ticks in that time.
 */
async function flood({ users, count, cost, ticking = true, isAsync = false, isShared = false }) {
  let left = users.length * count, ticks = 0;
  const { receive } = startRouter({
    load: (room) => room.id === "2" && room.every(10, () => ticks++),
    async message() {
      if (isAsync) await null;
      block(cost);
      left--;
    },
  });
  if (ticking) receive(open);
  const began = Date.now();
  for (const [i, user] of users.entries()) {
    const from = { room: BigInt(10 + i), channel: 10 + i, user: Buffer.from(user) };
    if (isShared) receive({ ...open, room: from.room, channel: 100 + i });
    receive({ ...open, ...from }, ...Array.from({ length: count }, (_, n) => ({ ...from, type: DATA, seq: n + 1, payload: Buffer.of(1) })));
  }
  await until(() => !left);
  return { time: Date.now() - began, ticks };
}

// One client cannot starve other rooms, whether its messages are long or short, and however many rooms it uses.
for (const [users, count, cost, share] of [[["eve"], 20, 500, 0.45], [Array(20).fill("eve"), 100, 5, 0.45], [["eve", "joe"], 10, 500, 0.25]]) {
  test(`a room keeps ticking while ${users.length} rooms get messages of ${cost} ms`, async () => {
    const { time, ticks } = await flood({ users, count, cost });
    assert.ok(10 * ticks >= share * time && time <= 20_000, `${ticks} ticks in ${time} ms`);
  });
}

test("time after an await counts too", async () => {
  const { time, ticks } = await flood({ users: ["eve"], count: 20, cost: 500, isAsync: true });
  assert.ok(10 * ticks >= 0.45 * time, `${ticks} ticks in ${time} ms`);
});

test("an idle second user in each room does not lift the limit", async () => {
  const { time, ticks } = await flood({ users: Array(8).fill("eve"), count: 25, cost: 50, isShared: true });
  assert.ok(10 * ticks >= 0.4 * time, `${ticks} ticks in ${time} ms`);
});

test("busy users do not keep waiting for each other", async () => {
  const { time } = await flood({ users: ["ann", "bob"], count: 100, cost: 100, ticking: false });
  assert.ok(time <= 21_100, `${time} ms`);
});

test("a user does not wait if no other room is active", async () => {
  assert.equal((await flood({ users: ["ann"], count: 20, cost: 500, ticking: false })).time, 10_000);
});

test("many ordinary users may keep the thread busy", async () => {
  assert.equal((await flood({ users: Array.from({ length: 50 }, (_, i) => `user${i}`), count: 50, cost: 4 })).time, 10_000);
});

test("a user's debt from other rooms does not block a shared room", async () => {
  const handled = [], { receive } = startRouter({
    load: (room) => room.id === "2" && room.every(10, () => {}),
    message(room, { user }) {
      if (room.id !== "2") block(1000);
      handled.push([user, Date.now()]);
    },
  });
  const eve = { channel: 2, user: Buffer.from("eve") }, alone = { ...eve, channel: 3, room: 3n }, data = { type: DATA, seq: 1, payload: Buffer.of(1) };
  receive(open, { ...open, ...eve }, { ...open, ...alone }, { ...data, ...alone });
  await until(() => handled.length);
  receive({ ...data, ...eve }, data);
  await until(() => handled.length === 3);
  assert.deepEqual(handled[2], ["Zoë", handled[0][1]]);
});
