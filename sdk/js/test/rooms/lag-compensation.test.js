// Lag compensation, with the real client and room in a seeded simulation.

import assert from "node:assert/strict";
import { test } from "node:test";
import { smooth } from "../../rooms/page/play.js";
import { RealtimeConnection } from "../../rooms/page/realtime/connection.js";
import { RealtimeRoom, Room, handlersOf, input, lagCompensation } from "../../rooms/server/rooms.js";
import { World, pass, render } from "../realtime.js";

/** Its state has the game time in milliseconds, and `look` notes how far back an input sees. */
const clockOf = (lags, options) => class extends RealtimeRoom {
  state = { clock: { time: 0 } };
  asSeen = lagCompensation({ interpolate: ["time"], ...options });
  view() { return this.state; }
  tick(elapsed) { this.state.clock.time += elapsed; }
  look = input(() => void lags.push(this.state.clock.time - this.asSeen().clock.time));
};

/** Sends one tick's inputs as they are, like a modified client. */
function sendRaw(handle, values) {
  const { clock, settings } = RealtimeConnection.ofHandle(handle, "test");
  clock.stage(settings, values);
  return pass(200);
}

test("whatever time a client claims, its input sees neither past the limit nor the future", async (t) => {
  const lags = [], world = new World(t, clockOf(lags, { limit: 175 })), ann = await world.join("ann");
  await pass(2000);
  for (const time of [0, -1e300, 1e300, "0", null, { valueOf: 1 }]) await sendRaw(ann, { look: null, "@look": time });
  assert.deepEqual([lags, world.errors], [[175, 175, 0, 0, 0, 0], []]);
});

test("an input that is held back sees no further than the limit", async (t) => {
  const lags = [], world = new World(t, clockOf(lags), { isOrdered: true }), ann = await world.join("ann");
  await pass(2000);
  const stall = world.stall("up", 900);
  ann.look();
  await stall;
  await pass(200);
  assert.deepEqual(lags, [500]);
});

test("each input sees its own sender's time, and one without a time sees the present", async (t) => {
  const lags = [], world = new World(t, clockOf(lags)), [near, far, old] = [await world.join("near"), await world.join("far"), await world.join("old")];
  const drawing = Promise.all([render(smooth(near), 3200), render(smooth(far, { delay: 300 }), 3200)]);
  await pass(3000);
  near.look();
  far.look();
  await Promise.all([sendRaw(old, { look: null }), drawing]);
  const [ofOld, ofNear, ofFar] = lags.sort((a, b) => a - b);
  assert.ok(ofOld === 0 && ofNear >= 100 && ofNear <= 200 && Math.abs(ofFar - ofNear - 200) <= 5, lags.join());
});

test("after a move, inputs see no further than the loaded state, and then their sender's time again", async (t) => {
  const lags = [], world = new World(t, clockOf(lags)), frame = smooth(await world.join("ann"));
  const playing = render(frame, 6000, () => ({ look: true }));
  await pass(2000);
  const before = lags.at(-1);
  await world.replaceBackend(world.save(), 300);
  await playing;
  assert.ok(lags.every((lag) => lag >= 0 && lag <= 500) && before >= 100 && lags.slice(-10).every((lag) => lag >= 100 && lag <= before + 100), lags.join());
  assert.deepEqual(world.errors, []);
});

test("an input never sees an entity halfway through a teleport", async (t) => {
  const places = [];
  class Loop extends RealtimeRoom {
    state = { ships: [{ id: "a", x: 0 }] };
    asSeen = lagCompensation({ interpolate: ["x"] });
    view() { return this.state; }
    tick() { this.state.ships[0].x += this.state.ships[0].x === 30 ? 1000 : 1; }
    look = input(() => void places.push(this.asSeen().ships[0].x));
  }
  await render(smooth(await new World(t, Loop).join("ann")), 3000, () => ({ look: true }));
  assert.ok(places.every((x) => x <= 30 || x >= 1030) && places.some((x) => x % 1) && places.at(-1) > 1030, places.join());
});

test("the past state is read-only, and a part of it can be stored", async (t) => {
  class Editor extends clockOf([]) {
    change = input(() => void (this.asSeen().clock.time = -1));
    keep = input(() => void (this.state.kept = this.asSeen().clock));
  }
  const world = new World(t, Editor), ann = await world.join("ann"), frame = smooth(ann);
  await render(frame, 1000);
  ann.keep();
  await render(frame, 300);
  const { time } = world.state.kept;
  ann.change();
  await render(frame, 300);
  assert.ok(time > 700 && time < 1000 && world.state.kept.time === time, `${time}`);
  assert.match([...world.errors, ...world.warnings].join(), /read.only/);
});

// A client that sends no time cannot make an input put a live entity in two places, which would fail every later tick.
test("a part of the past can be stored even if the input has no time", async (t) => {
  class Marker extends clockOf([]) {
    keep = input(() => void (this.state.kept = this.asSeen().clock));
  }
  const world = new World(t, Marker), ann = await world.join("ann");
  await sendRaw(ann, { keep: null });
  await pass(500);
  assert.deepEqual(world.errors, []);
  assert.ok(world.state.clock.time >= world.state.kept.time + 500);
});

test("a room without lag compensation gets no times", async (t) => {
  class Plain extends RealtimeRoom {
    look = input(() => {});
  }
  for (const [Class, isExpected] of [[Plain, false], [clockOf([]), true]]) {
    const world = new World(t, Class);
    await render(smooth(await world.join("ann")), 300, () => ({ look: true }));
    const packets = Buffer.concat(world.sessions[0].received);
    assert.deepEqual([packets.includes('"look"'), packets.includes('"@look"')], [true, isExpected]);
  }
});

test("a mistaken declaration names its fix", async (t) => {
  assert.throws(() => lagCompensation({ limt: 100 }), /unknown option "limt"/);
  assert.throws(() => lagCompensation({ limit: Infinity }), /from 1 to 5000/);
  assert.throws(() => lagCompensation({ interpolate: "x" }), /list the names of fields/);
  assert.throws(() => handlersOf({ a: class extends Room { asSeen = lagCompensation(); } }), /must extend RealtimeRoom/);
  assert.throws(() => handlersOf({ a: class extends clockOf([]) { other = lagCompensation(); } }), /keep one/);

  class Hidden extends RealtimeRoom {
    #asSeen = lagCompensation();
    look = input(() => void this.#asSeen());
  }
  const world = new World(t, Hidden);
  (await world.join("ann")).look();
  await pass(200);
  assert.match([...world.errors, ...world.warnings].join(), /must be a public field/);
});
