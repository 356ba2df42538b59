// A seeded simulation of the real client and room. After each stall, it checks the input delay and the speed at which entities are drawn.
// Set SEED to try other stalls and losses. A loss is a short stall of its own, so some seeds fail by putting several into a measurement.

import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { smooth } from "../../rooms/page/play.js";
import { RealtimeRoom, input } from "../../rooms/server/rooms.js";
import { World, pass } from "../realtime.js";

const FRAME_MS = 16, RECOVERY_MS = 3000;
/** Entities move by one unit per millisecond, and teleport from the end of a lap to its start. */
const LAP_TICKS = 40;
const NETWORKS = {
  "a steady network": { delay: 40 },
  "datagrams with jitter and loss": { delay: 60, jitter: 15, loss: 0.02 },
  "a stream with jitter and loss": { delay: 20, jitter: 15, loss: 0.02, isOrdered: true },
  "jitter, and loss only up to each stall": { delay: 60, jitter: 15, earlierLoss: 0.05 },
};

/** Starts a player who steers all the time. `inputs` gets each input's delay, and `pictures` each animation frame. */
async function play(t, tickEvery, network) {
  const inputs = [], pictures = [], lap = LAP_TICKS * tickEvery;
  const edge = 3 * FRAME_MS + (network.loss ? tickEvery : 0); // an entity waits for a tick before it teleports, or two if a frame is lost
  const move = (entity) => void (entity.x = (entity.x + tickEvery) % lap);
  class Track extends RealtimeRoom {
    tickEvery = tickEvery;
    state = { own: { x: 0 }, other: { x: 0 } };
    view() { return this.state; }
    tick() { move(this.state.other); }
    steer = input(z.number(), (at) => {
      inputs.push({ at, delay: performance.now() - at });
      move(this.state.own);
    });
  }

  const world = new World(t, Track, network);
  const frame = smooth(await world.join("ann"), { interpolate: ["x"], own: (view) => view.own, predict: { steer: move } });
  const timer = setInterval(() => {
    const at = performance.now();
    if (!world.isStalled("page")) pictures.push({ at, ...frame(at, { steer: at }) });
  }, FRAME_MS);
  t.after(() => clearInterval(timer));

  /** Plays on for a while, and returns the input delay and each entity's drawn speeds. Loss delays some inputs, but a queue delays all. */
  async function measure() {
    const start = performance.now(), length = Math.max(1000, 3 * tickEvery);
    await pass(length + 300 + 5 * tickEvery); // the pictures outlast a teleport
    const delays = inputs.filter(({ at }) => at >= start && at < start + length).map(({ delay }) => delay);
    assert.ok(delays.length >= length / tickEvery / 2, `${delays.length} inputs`);

    const shown = pictures.filter(({ at }) => at >= start + 2 * tickEvery), speeds = { own: [], other: [] };
    for (const [i, picture] of shown.slice(1).entries()) {
      for (const name of ["own", "other"]) {
        const from = shown[i][name].x, to = picture[name].x;
        const isAtEdge = [from, to].every((x) => x < edge || x > lap - tickEvery - edge);
        if (!isAtEdge) speeds[name].push((to - from) / FRAME_MS);
      }
    }
    return { delay: network.loss ? Math.min(...delays) : Math.max(...delays), speeds };
  }
  return { world, measure };
}

/** Loss can cost a tenth of the pictures, or a slow tick's worth, their even speed. A sweep from one end of the lap to the other would show as a negative one. */
function checkSpeeds(speeds, tickEvery, isLossy, label) {
  for (const [name, values] of Object.entries(speeds)) {
    const allowed = isLossy ? Math.max(values.length / 10, 1.25 * tickEvery / FRAME_MS) : 0;
    const uneven = values.filter((speed) => !(Math.abs(speed - 1) <= 0.25));
    const message = `${label}: ${uneven.length} of ${values.length} speeds of ${name} are uneven: ${uneven.map((speed) => speed.toFixed(2))}`;
    assert.ok(values.length > 30 && uneven.length <= allowed && uneven.every((speed) => speed >= 0 && speed < 2), message);
  }
}

for (const [i, tickEvery] of [16, 50, 200, 1000].entries()) {
  for (const [name, network] of Object.entries(NETWORKS)) {
    test(`inputs and drawing recover from every stall within 3 s, with a tick of ${tickEvery} ms and ${name}`, async (t) => {
      const seed = `${process.env.SEED ?? 0} ${i} ${name}`, { world, measure } = await play(t, tickEvery, { ...network, seed });
      await pass(1000 + 3 * tickEvery);
      const before = await measure();
      checkSpeeds(before.speeds, tickEvery, network.loss, "at first");

      for (const part of ["up", "down", "page", "backend"]) {
        const ms = Math.round(100 + world.random() ** 2 * (3000 + 10 * tickEvery)), label = `after ${ms} ms without ${part}`;
        world.loss = network.earlierLoss ?? world.loss;
        if (network.earlierLoss) await pass(2000);
        await world.stall(part, ms);
        world.loss = network.loss ?? 0;
        await pass(RECOVERY_MS);
        const after = await measure();
        assert.ok(after.delay <= before.delay + tickEvery, `${label}: the input delay went from ${before.delay} to ${after.delay} ms`);
        checkSpeeds(after.speeds, tickEvery, network.loss, label);
      }
      assert.deepEqual(world.errors, []);
    });
  }
}

test("a client without a render loop that stops sending soon after a stall has no delay left in its next input", async (t) => {
  let appliedAt = 0;
  const world = new World(t, class extends RealtimeRoom {
    view() { return 0; }
    fire = input(() => void (appliedAt = performance.now()));
  }, { isOrdered: true });
  const ann = await world.join("ann");
  async function delayOfClick() {
    const start = performance.now();
    ann.fire();
    await pass(2000);
    return appliedAt - start;
  }

  const before = await delayOfClick(), clicks = setInterval(() => ann.fire(), FRAME_MS);
  await world.stall("up", 1000);
  await pass(700);
  clearInterval(clicks);
  await pass(RECOVERY_MS);
  const after = await delayOfClick();
  assert.ok(after > 0 && after <= before + 50, `the input delay went from ${before} to ${after} ms`);
});
