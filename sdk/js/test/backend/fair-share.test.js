import assert from "node:assert/strict";
import { test } from "node:test";
import { advance, block } from "../../../../test/jsbubble/clock.mjs";
import { CLOSE, CREDIT, DATA, UNRELIABLE } from "../../codec.js";
import { ASK_ACTIVITY } from "../../backend/room/activity.js";
import { ROOM_STORE, TRACE } from "../../backend/tunnel/bodies.js";
import { memoryBucket } from "../../backend/testing/backend.js";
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
for (const [users, count, cost, share] of [[["eve"], 10, 500, 0.85], [Array(20).fill("eve"), 100, 2, 0.9], [["eve", "joe"], 10, 200, 0.8]]) {
  test(`a room keeps ticking while ${users.length} rooms get messages of ${cost} ms`, async () => {
    const { time, ticks } = await flood({ users, count, cost });
    assert.ok(10 * ticks >= share * time && time <= 48_000, `${ticks} ticks in ${time} ms`);
  });
}

test("time after an await counts too", async () => {
  const { time, ticks } = await flood({ users: ["eve"], count: 20, cost: 200, isAsync: true });
  assert.ok(10 * ticks >= 0.9 * time, `${ticks} ticks in ${time} ms`);
});

test("an idle second user in each room does not lift the limit", async () => {
  const { time, ticks } = await flood({ users: Array(8).fill("eve"), count: 10, cost: 50, isShared: true });
  assert.ok(10 * ticks >= 0.9 * time, `${ticks} ticks in ${time} ms`);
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
  receive(open, { ...open, ...eve }, { ...open, ...alone }, { ...data, ...alone }, { ...data, ...alone, seq: 2 });
  await until(() => handled.length === 2);
  receive({ ...data, ...eve }, data);
  await until(() => handled.length === 4);
  assert.deepEqual(handled[2], ["Zoë", handled[1][1]]);
});

const eve = { channel: 2, user: Buffer.from("eve") };
const messages = (count, from, size = 1) => Array.from({ length: count }, (_, i) => ({ ...from, type: DATA, seq: i + 1, payload: Buffer.alloc(size) }));
const input = (from, value = 0) => ({ ...from, type: DATA, seq: 0, flags: UNRELIABLE, payload: Buffer.of(value) });

/** Blocks the thread, and lets the timers that became due fire in the next turn, as the event loop does. */
function work(ms) {
  block(ms);
  void advance(Date.now());
}

async function pass(ms) {
  const end = Date.now() + ms;
  setTimeout(() => {}, ms);
  await until(() => Date.now() >= end);
}

/** Starts a room that ticks every 50 ms, with Zoë and eve in it. Each of eve's reliable messages takes `cost` ms. */
async function match({ cost = 0, tickCost = 0, store, ...handlers }) {
  const seen = { ticks: 0, events: [], warnings: [] };
  const started = startRouter({
    load: (room) => void room.every(50, () => {
      work(tickCost);
      seen.ticks++;
      seen.events.push("tick");
    }, { batch: true }),
    message(_, { user }, data) {
      if (user === "eve" && !data[0]) work(cost);
      seen.events.push(data[0] ? `${user} ${data[0]}` : user);
    },
    leave: (_, { user }) => void seen.events.push(`${user} left`),
    ...handlers,
  }, store, { maxMessage: 1 << 20 });
  started.router.log.warn = (line) => seen.warnings.push(line);
  started.receive(open, { ...open, ...eve });
  await until(() => seen.ticks);
  seen.ticks = 0;
  seen.events.length = 0;
  return { ...started, seen, count: (event) => seen.events.filter((each) => each === event).length };
}

for (const [cost, tickCost] of [[1, 0], [4, 0], [4, 40], [30, 20], [120, 5]]) {
  test(`a room keeps its ticks of ${tickCost} ms while a player floods it with calls of ${cost} ms`, async () => {
    const { router, receive, seen, count } = await match({ cost, tickCost });
    receive(...messages(8000, eve));
    setTimeout(() => router.stopping = true, 10_000); // `pass` would wait for an idle thread
    await pass(10_000);
    assert.ok(seen.ticks >= 180, `${seen.ticks} ticks`);
    assert.ok(count("eve") * cost >= 800, `${count("eve")} calls`);
  });
}

test("a user keeps half of the thread while ticks are on time", async () => {
  const { receive, count } = await match({ cost: 4 });
  receive(...messages(8000, eve));
  await pass(10_000);
  assert.ok(count("eve") >= 1250 && count("eve") <= 1300, `${count("eve")} calls`);
});

test("a greedy user waits alone, keeps the order, and is logged", async () => {
  const { receive, seen, count } = await match({ cost: 40 });
  receive(...messages(100, eve), { ...eve, type: CLOSE, code: 1000 });
  await pass(2000);
  const sentAt = Date.now();
  receive(...messages(1));
  await until(() => count("Zoë"));
  assert.equal(Date.now(), sentAt);

  await until(() => count("eve left"));
  assert.equal(count("eve"), 100);
  assert.match(seen.warnings[0], /delaying the messages of user "eve" in room/);
});

test("only the newest unreliable message of a greedy user waits, and not behind the user's calls", async () => {
  const { receive, count } = await match({ cost: 100 });
  receive(...messages(100, eve));
  await pass(2500);
  receive(input(eve, 1), input(eve, 2));
  await pass(2000);
  assert.deepEqual([count("eve 1"), count("eve 2")], [0, 1]);
  assert.ok(count("eve") < 20);
});

test("a due tick overtakes queued messages, and takes the inputs along", async () => {
  const { receive, seen } = await match({ cost: 10 });
  receive(...messages(20, eve), input({}, 1));
  await until(() => seen.events.length > 20);
  assert.deepEqual(seen.events.slice(0, 9).filter((event) => event !== "eve"), ["Zoë 1", "tick"]);
});

test("ticks that overrun leave time for messages", async () => {
  const { router, receive, count } = await match({ tickCost: 99 });
  for (let i = 0; i < 99; i++) router.rooms.get(2n).enqueue(() => work(2));
  const began = Date.now();
  receive(...messages(1));
  await until(() => count("Zoë"));
  assert.ok(Date.now() - began <= 500, `${Date.now() - began} ms`);
});

test("joining and leaving in a loop is limited too", async () => {
  const { receive, seen } = await match({ leave: () => work(60) });
  for (let channel = 10; channel < 500; channel++) {
    const tab = { ...eve, channel, client: Buffer.from(String(channel).padStart(16)) };
    receive({ ...open, ...tab }, { ...tab, type: CLOSE, code: 1000 });
  }
  await pass(10_000);
  assert.ok(seen.ticks >= 180, `${seen.ticks} ticks`);
});

test("a user pays for the commits that the user's messages cause", async () => {
  let saves = 0;
  const { receive, seen } = await match({
    store: memoryBucket(),
    message: (room) => void room.committed(),
    save() {
      work(60);
      return String(++saves);
    },
  });
  const calls = messages(1000, eve), timer = setInterval(() => receive(calls.shift()), 10);
  await pass(10_000);
  clearInterval(timer);
  assert.ok(seen.ticks >= 180 && saves < 40, `${seen.ticks} ticks and ${saves} saves`);
});

test("one pause of the process during a handler delays nobody", async () => {
  const { receive, count } = await match({ cost: 3000 });
  receive(...messages(1, eve));
  await until(() => count("eve"));
  receive(input(eve, 1));
  await pass(50);
  assert.equal(count("eve 1"), 1);
});

test("messages that are held back return the room's credit, up to a limit that closes their sender", async () => {
  const { router, receive, frames, count } = await match({ cost: 100 }), size = 30_000;
  const flood = messages(2400, eve, size);
  receive(...flood.slice(0, 100));
  await pass(1000);
  const credit = frames.filter(({ type }) => type === CREDIT).reduce((sum, frame) => sum + frame.size, 0);
  assert.ok(credit > 95 * size && count("eve") < 10, `${credit} bytes of credit`);

  receive(...flood.slice(100));
  await until(() => count("eve left"));
  assert.deepEqual(frames.filter(({ type }) => type === CLOSE).map(({ channel, code }) => [channel, code]), [[eve.channel, 1013]]);
  assert.equal(router.fairShare.heldBytes, 0);
});

test("a move waits for the messages that are held back", async () => {
  const { router, receive, count } = await match({ cost: 100 });
  receive(...messages(20, eve));
  await pass(1000);
  assert.ok(count("eve") < 20);
  receive({ type: ROOM_STORE });
  await until(() => router.rooms.get(2n).phase === "releasing");
  assert.equal(count("eve"), 20);
});

test("a loop reports no tick rate while its condition skips it, and gets no long elapsed time afterwards", async () => {
  const times = [];
  let isOn = false;
  const { receive, frames } = startRouter({ load: (room) => void room.every(50, (elapsed) => times.push(elapsed), { when: () => isOn }) });
  const measure = () => {
    receive({ type: TRACE, size: ASK_ACTIVITY });
    return [0, 8, 16].map((at) => Number(frames.at(-1).user.readBigUInt64BE(at)));
  };
  receive(open);
  await pass(1010);
  assert.deepEqual([times, measure()], [[], [0, 0, 0]]);
  isOn = true;
  await pass(100);
  assert.deepEqual([times, measure()], [[50, 50], [50_000, 2, 100_000]]);
});

/** Counts a room's ticks for 20 s, after the users' bursts. Each tick runs an input of each user, which takes `costs[user]` ms. */
async function runInputs(costs, options) {
  const ran = { ticks: 0, eve: 0, Zoë: 0 };
  const load = (room) => void room.every(50, () => {
    ran.ticks++;
    for (const session of room.sessions) room.runFor(session, () => work(costs[session.user] ?? 0) ?? ran[session.user]++);
    work(costs.tick ?? 0);
  });
  const warnings = [], { router, receive } = startRouter({ load, ...options });
  router.log.warn = (line) => warnings.push(line);
  receive(open, { ...open, ...eve }, ...options ? messages(8000, eve) : []);
  await pass(2000);
  Object.assign(ran, { ticks: 0, eve: 0, Zoë: 0 });
  await pass(20_000);
  return { ...ran, warnings };
}

for (const cost of [60, 110, 200]) {
  test(`a room keeps its ticks although a player's inputs take ${cost} ms`, async () => {
    const ran = await runInputs({ eve: cost });
    assert.ok(ran.ticks >= 360 && ran.Zoë === ran.ticks && ran.eve * cost >= 1500, JSON.stringify(ran));
    assert.match(ran.warnings[0], /dropping the inputs of user "eve"/);
  });
}

test("heavy inputs all run while the room keeps its ticks", async () => {
  const { ticks, ...ran } = await runInputs({ eve: 15, Zoë: 15, tick: 15 });
  assert.deepEqual(ran, { eve: ticks, Zoë: ticks, warnings: [] });
});

test("a player whose calls are delayed keeps cheap inputs", async () => {
  const ran = await runInputs({ eve: 1 }, { message: () => work(40) });
  assert.equal(ran.eve, ran.ticks);
});
