// The limits of a real-time room must spare honest clients on poor networks. These tests run in fake time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { smooth } from "../../rooms/page/play.js";
import { RealtimeRoom, input } from "../../rooms/server/rooms.js";
import { World, pass, render } from "../realtime.js";

const fieldOf = (tickEvery) => class extends RealtimeRoom {
  tickEvery = tickEvery;
  state = { ticks: 0, aim: 0 };
  view() { return this.state; }
  tick() { this.state.ticks++; }
  aim = input(z.number(), (aim) => void (this.state.aim = aim));
};

/** Holds back a session's packets for a while, and then delivers them together, as TCP does. */
async function stall({ client }, ms) {
  const { send } = client, held = [];
  client.send = (data, how) => held.push([Buffer.from(data), how]);
  await pass(ms);
  client.send = send;
  for (const packet of held) send(...packet);
}

for (const tickEvery of [16, 50, 1000]) {
  test(`a fast mouse and a stalled connection are not a flood, with a tick of ${tickEvery} ms`, async (t) => {
    const world = new World(t, fieldOf(tickEvery)), ann = await world.join("ann");
    let aim = 0;
    const mouse = setInterval(() => ann.status === "connected" && ann.aim(++aim), 4);
    await pass(15_000);
    await stall(world.sessions[0], 5000);
    await pass(5000);
    clearInterval(mouse);
    await pass(6000);
    assert.deepEqual([ann.status, world.state.aim, world.errors], ["connected", aim, []]);
  });
}

test("a distant client that loses packets and sends no inputs still gets a frame for every tick", async (t) => {
  const world = new World(t, fieldOf(50), { delay: 150, loss: 0.05, jitter: 50 });
  await world.join("ann");
  await pass(1000);
  const { sent } = world.sessions[0], frames = sent.length, { ticks } = world.state;
  await pass(30_000);
  assert.deepEqual([sent.length - frames, world.state.ticks - ticks], [600, 600]);
});

for (const tickEvery of [16, 50, 200]) {
  test(`jitter does not slow a client's input clock, with a tick of ${tickEvery} ms`, async (t) => {
    let inputs = 0;
    class Counter extends fieldOf(tickEvery) {
      walk = input(() => void inputs++);
    }
    const world = new World(t, Counter, { delay: 60, jitter: 40, loss: 0.02 }), frame = smooth(await world.join("ann"));
    await render(frame, 20_000, () => ({ walk: true }));
    const ticks = 20_000 / tickEvery;
    assert.ok(inputs >= 0.98 * ticks, `${inputs} inputs in ${ticks} ticks`);
  });
}
