import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { startApp } from "../../backend/testing.js";
import { BINARY } from "../node.js";

process.env.TRUNKLINE = BINARY;

const FRAME = 1000 / 30;
const MANUAL = { timeout: 30_000, manualTicks: true };

/** Returns handlers whose room adds each message to a position, and 1 in each tick. It then calls `after`. */
const walker = (after) => ({
  load(room) {
    room.data = Number(room.saved ?? 0);
    room.every(FRAME, (elapsed) => after(room, ++room.data, elapsed));
  },
  save: (room) => String(room.data),
  message: (room, _, message) => room.data += Number(message),
});

const announce = (room, position, elapsed) => room.broadcast(JSON.stringify([position, elapsed]), { unreliable: true });

describe("the test kit's ticks", { concurrency: 4 }, () => {
  test("are exact, follow the players' messages, and survive a crash", async (t) => {
    const app = await startApp(t, walker(announce), { ...MANUAL, messages: "json", saveEvery: 600_000 });
    const ann = await app.join("room", "ann"), bob = await app.join("room", "bob"), eve = await app.join("other", "eve");
    await bob.drop();
    ann.post(10);
    ann.post(100, { unreliable: true });
    assert.equal(await app.tick("room", 2), 2);
    assert.deepEqual(ann.received, [[111, FRAME], [112, FRAME]]);
    await app.crash();
    await bob.reconnect();
    await app.tick("room");
    assert.deepEqual(bob.received, [[113, FRAME]]);
    assert.deepEqual(eve.received, []);
  });

  test("run in each kind of room, which keeps its handlers through a crash", async (t) => {
    const released = [], lobby = { save: () => "", join: (room, session) => session.send(room.kind), release: () => released.push("lobby") };
    const match = { ...walker(announce), release: (room) => released.push(room.kind) };
    const app = await startApp(t, { kinds: { lobby, match } }, MANUAL);
    const inLobby = await app.join("lobby", "ann"), id = await app.create("ann", "match"), inMatch = await app.join(id, "ann");
    await app.tick(id, 2);
    await app.crash();
    await app.tick(id);
    assert.deepEqual(inMatch.received.map((message) => JSON.parse(message)[0]), [1, 2, 3]);
    assert.deepEqual(inLobby.received, ["lobby", "lobby"]);
    await assert.rejects(app.join("shop:1", "ann"), { code: 4000, message: /unknown kind of room "shop"/ });
    await app.do(id, (room) => room.every(FRAME, () => room.delete()));
    await app.tick(id);
    assert.deepEqual(released, ["match"]);
  });

  test("lose no unreliable message", async (t) => {
    const app = await startApp(t, walker((room) => room.broadcast(Buffer.alloc(8000), { unreliable: true })), { ...MANUAL, messages: "bytes" });
    const ann = await app.join("room", "ann");
    await app.tick("room", 200);
    assert.equal(ann.received.length, 200);
  });

  test("run slower loops when they are due, also if the test has started them", async (t) => {
    const app = await startApp(t, {}, MANUAL), seconds = [];
    let frames = 0;
    await app.do("room", (room) => {
      const stop = room.every(FRAME, async () => void frames++);
      room.every(1000, (elapsed) => {
        seconds.push([frames, elapsed]);
        if (seconds.length === 2) stop();
      });
    });
    await app.tick("room", 29);
    assert.deepEqual(seconds, []);
    await app.tick("room", 32);
    assert.deepEqual(seconds, [[30, 1000], [60, 1000], [60, 1000]]);
  });

  test("end with their room", async (t) => {
    const app = await startApp(t, walker((room, position) => {
      room.broadcast(String(position));
      if (position === 2) room.release();
      if (position === 3) room.delete();
    }), MANUAL);
    const ann = await app.join("room", "ann");
    assert.equal(await app.tick("room", 100), 2);
    assert.deepEqual(ann.received, ["1", "2"]);
    assert.equal(await app.tick("room", 100), 1);
    assert.deepEqual(ann.received, ["1", "2", "3"]);
    assert.equal((await ann.closed()).code, 4000);
    await app.crash();
    assert.equal(await app.do("room", (room) => room.data), 0);
  });

  test("run by themselves without manualTicks", async (t) => {
    const app = await startApp(t, walker(announce), { timeout: 30_000, messages: "json" }), ann = await app.join("room", "ann");
    assert.equal((await ann.next()).length, 2);
    await assert.rejects(app.tick("room"), /manualTicks: true/);
  });

  test("explain their failures", async (t) => {
    const app = await startApp(t, {}, { ...MANUAL, allowFailures: true });
    await assert.rejects(app.tick("room"), /room 'room' has no game loop/);
    await assert.rejects(app.tick("room", 0.5), /invalid number of ticks 0.5/);
    await app.do("room", (room) => room.every(FRAME, () => assert.fail("fell over")));
    assert.equal(await app.tick("room", 5), 1);
    assert.deepEqual(app.failures.map(({ handler, error }) => [handler, error.message]), [["every", "fell over"]]);
  });
});
