// The hit rate with lag compensation, with the real client and room in a seeded simulation. Set SEED to try other paths and losses.

import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { smooth } from "../../rooms/page/play.js";
import { RealtimeRoom, input, lagCompensation } from "../../rooms/server/rooms.js";
import { World, render } from "../realtime.js";

/** A target crosses its own width in 133 ms. */
const RADIUS = 20, SPEED = 0.3;
const Point = z.object({ x: z.number(), y: z.number() });
const NETWORKS = {
  "a steady network": { delay: 75 },
  "datagrams with jitter and loss": { delay: 60, jitter: 30, loss: 0.02 },
  "a stream with jitter and loss": { delay: 60, jitter: 30, loss: 0.02, isOrdered: true },
};

/** A player shoots at random points of a dodging target, as it is drawn. Returns the share of the shots that hit, with and without compensation. */
async function shoot(t, tickEvery, network, isHeld) {
  const shots = [];
  class Range extends RealtimeRoom {
    tickEvery = tickEvery;
    decimals = { x: 1, y: 1 };
    state = { target: { x: 0, y: 0, heading: 0 } };
    asSeen = lagCompensation({ interpolate: ["x", "y"] });
    view() { return this.state; }
    walk = input(() => {});
    fire = input(Point, ({ x, y }) => void shots.push([this.asSeen(), this.state].map(({ target }) => Math.hypot(target.x - x, target.y - y) <= RADIUS)));
    tick(elapsed) {
      const { target } = this.state;
      if (world.random() < elapsed / 400) target.heading = 2 * Math.PI * world.random();
      target.x += SPEED * elapsed * Math.cos(target.heading);
      target.y += SPEED * elapsed * Math.sin(target.heading);
    }
  }
  const world = new World(t, Range, { ...network, seed: `${process.env.SEED ?? 0} ${tickEvery} ${isHeld}` });
  const ann = await world.join("ann"), frame = smooth(ann, { interpolate: ["x", "y"] });

  let picture = (await render(frame, 1000)).at(-1);
  function aim() {
    const angle = 2 * Math.PI * world.random(), distance = RADIUS * Math.sqrt(world.random());
    return { x: picture.target.x + distance * Math.cos(angle), y: picture.target.y + distance * Math.sin(angle) };
  }
  const clicks = setInterval(() => isHeld || ann.fire(aim()), 71);
  await render((now, held) => picture = frame(now, held), 15_000, () => ({ walk: true, fire: isHeld ? aim() : undefined }));
  clearInterval(clicks);

  assert.ok(shots.length >= 200, `${shots.length} shots`);
  assert.deepEqual(world.errors, []);
  return [0, 1].map((i) => shots.filter((hits) => hits[i]).length / shots.length);
}

for (const [tickEvery, isHeld] of [[16, false], [50, false], [50, true]]) {
  for (const [name, network] of Object.entries(NETWORKS)) {
    test(`95% of ${isHeld ? "held" : "single"} shots on target hit, with 150 ms of round trip, a tick of ${tickEvery} ms and ${name}`, async (t) => {
      const [compensated, plain] = await shoot(t, tickEvery, network, isHeld), result = `${(100 * compensated).toFixed(1)}% hit, and ${(100 * plain).toFixed(1)}% without compensation`;
      assert.ok(compensated >= 0.95 && plain < 0.25, result);
      t.diagnostic(result);
    });
  }
}
