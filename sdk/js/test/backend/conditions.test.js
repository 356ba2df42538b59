// How an application skips commits and keeps a room loaded.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BUSY } from "../../backend/room/reminder.js";
import { ALARM, ROOM_STORE } from "../../backend/tunnel/bodies.js";
import { ACK, DATA, UNRELIABLE } from "../../codec.js";
import { START, World } from "../alarms.js";

function bug() {
  throw new Error("a bug");
}

const isMove = (_, data) => String(data) === "move";

/** Returns a joined room that counts the messages other than "move". `handled` has all of them. */
async function skipping(t, condition, world = new World(t)) {
  const handled = [];
  const backend = world.backend({
    load(room) {
      room.data = Number(room.saved ?? 0);
      room.skipCommitWhen(condition);
    },
    message(room, session, data) {
      handled.push(String(data));
      if (!isMove(session, data)) room.data++;
    },
  });
  const room = await backend.join();
  world.take();
  const send = (seq, text) => backend.receive({ type: DATA, seq, flags: seq ? 0 : UNRELIABLE, payload: Buffer.from(text) });
  const acknowledged = () => {
    backend.tunnel.unacknowledged.forEach((channel) => channel.acknowledge());
    return backend.frames.findLast(({ type }) => type === ACK)?.seq;
  };
  return { world, room, handled, send, acknowledged };
}

test("skipCommitWhen: an exempt message is handled and acknowledged without a commit", async (t) => {
  const asked = [], { world, room, handled, send, acknowledged } = await skipping(t, (session, data) => asked.push(session) && isMove(session, data));
  for (const seq of [1, 2, 0]) await send(seq, "move"); // 0 is an unreliable message
  await world.pass(60_000);
  assert.deepEqual([handled, world.take(), acknowledged()], [["move", "move", "move"], [], 2]);
  assert.deepEqual(asked.map((session) => session === room.sessions[0]), [true, true, true]);

  await send(3, "buy");
  await world.pass(2000);
  assert.deepEqual([world.take(), acknowledged()], [["commit 1"], 3]);
});

test("skipCommitWhen: an exempt message does not acknowledge an earlier one that is uncommitted", async (t) => {
  const { world, send, acknowledged } = await skipping(t, isMove), { create } = world.bucket;
  let open;
  const gate = new Promise((resolve) => open = resolve);
  world.bucket.create = (...args) => gate.then(() => create(...args));
  await send(1, "buy");
  await send(2, "move");
  await world.pass(2000);
  assert.ok(!acknowledged());

  open();
  await world.pass(2000);
  assert.deepEqual([world.take(), acknowledged()], [["commit 1"], 2]);
});

test("a lazy wait commits an exempt message within a second, and holds back its acknowledgement", async (t) => {
  const world = new World(t), answers = [];
  world.monotonic = () => Date.now();
  const backend = world.backend({
    load(room) {
      room.data = 0;
      room.skipCommitWhen(() => true);
    },
    message(room) {
      room.data++;
      void room.committed({ lazy: true }).then((isStored) => answers.push(isStored));
    },
  });
  await backend.join();
  world.take();
  for (const seq of [1, 2]) await backend.receive({ type: DATA, seq, payload: Buffer.of(1) });
  await world.pass(900);
  assert.deepEqual([world.take(), answers, backend.tunnel.unacknowledged.size], [[], [], 0]);
  await world.pass(200);
  assert.deepEqual([world.take(), answers, backend.tunnel.unacknowledged.size], [["commit 2"], [true, true], 1]);
});

test("skipCommitWhen: the next backend repeats only the exempt messages after the last commit", async (t) => {
  const messages = ["move", "buy", "move"], first = await skipping(t, isMove);
  for (const [i, text] of messages.entries()) {
    await first.send(i + 1, text);
    await first.world.pass(2000);
  }
  const second = await skipping(t, isMove, first.world);
  for (const [i, text] of messages.entries()) await second.send(i + 1, text);
  assert.deepEqual([second.handled, second.room.data], [["move"], 1]);
});

test("skipCommitWhen: an exception counts as false", async (t) => {
  const { world, handled, send } = await skipping(t, bug);
  await send(1, "move");
  await world.pass(2000);
  assert.deepEqual([handled, world.take()], [["move"], ["commit 0"]]);
});

/** Returns an empty room with a distant alarm, which would be released after a second. */
async function keeping(t, work) {
  const world = new World(t), backend = world.backend({}, { releaseAfter: 1000 });
  await backend.request((room) => {
    room.keepLoadedUntil(work);
    room.setAlarm(START + 900_000);
  });
  world.take();
  return { world, backend };
}

const forever = new Promise(() => {});

test("keepLoadedUntil: an empty room stays loaded until the work has settled, and then rests", async (t) => {
  let fail;
  const { world } = await keeping(t, new Promise((_, reject) => fail = reject));
  await world.pass(300_000);
  assert.deepEqual(world.take(), []);
  fail(new Error("down"));
  await world.pass(1000);
  assert.deepEqual(world.take(), ["rest 900000", "release"]);
});

test("keepLoadedUntil: the node learns the age of the oldest work when that changes, and on a new tunnel", async (t) => {
  const ends = [], begin = () => new Promise((resolve) => ends.push(resolve));
  const { world, backend } = await keeping(t, begin()), room = backend.router.rooms.get(2n);
  const ages = () => backend.frames.splice(0).filter(({ type, size }) => type === ALARM && size === BUSY).map(({ index }) => index);
  assert.deepEqual([...new Set(ages())], [1]);
  world.monotonic = () => 6000;
  for (let i = 0; i < 2; i++) room.api.keepLoadedUntil(begin());
  world.monotonic = () => 8000;
  room.reminder.resume();
  for (const index of [2, 0, 1]) ends[index]();
  await world.pass();
  assert.deepEqual(ages(), [7001, 2001, 0]);
});

const DEPARTURES = {
  "is released": (backend) => backend.router.rooms.get(2n).api.release(),
  "moves": (backend) => backend.receive({ type: ROOM_STORE }),
  "is on a backend that stops": (backend) => void backend.router.restEmptyRooms(),
};
for (const [way, depart] of Object.entries(DEPARTURES)) {
  test(`keepLoadedUntil: a kept room that ${way} does not rest, so that its reminder stays due`, async (t) => {
    const { world, backend } = await keeping(t, forever);
    await depart(backend);
    await world.pass(1000);
    assert.deepEqual(world.take(), ["release"]);
  });
}

test("keepLoadedUntil: a deleted room leaves no reminder", async (t) => {
  const { world, backend } = await keeping(t, forever);
  await backend.request((room) => room.delete());
  assert.deepEqual(world.take(), ["delete", "rest none", "release"]);
});
