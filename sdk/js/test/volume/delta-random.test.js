// The codec of real-time rooms and the streams of frames that use it, with random values. SEEDS=500 runs a longer search.

import assert from "node:assert/strict";
import { test } from "node:test";
import { FrameDecoder } from "../../rooms/page/realtime/frames.js";
import { FrameStream } from "../../rooms/server/realtime/frame-stream.js";
import { Reader } from "../../rooms/shared/realtime/bytes.js";
import { DeltaCodec } from "../../rooms/shared/realtime/delta.js";
import { encode } from "../delta.js";
import { describeBuiltins, seeded } from "../typed.js";

const SEEDS = Number(process.env.SEEDS ?? 20), DECIMALS = { x: 1, path: 2, whole: 0 };
const KEYS = ["x", "y", "path", "whole", "id", "7", "3", "constructor", "\ufeffé\ud800", ""];
const PRIMITIVES = [0, -0, 1, -1, 63, -70, 0.04, -0.04, 1 / 3, 2 ** 31, 2 ** 48, -(2 ** 53), 1e300, 5e-324, "", "text", true, false, null];

const isDeeplyFrozen = (value) => typeof value !== "object" || !value || Object.isFrozen(value) && Object.values(value).every(isDeeplyFrozen);

/** Changes a value as a game might, and shares what it leaves alone. */
function mutator(seed) {
  const random = seeded(seed), pick = (list) => list[Math.floor(random() * list.length)];
  let ids = 0;
  const entity = () => ({ ...random() < 0.7 && { id: ids++ }, x: 100 * random(), y: pick(PRIMITIVES) });
  const create = () => pick([
    () => pick(PRIMITIVES), () => [], entity, () => Array.from({ length: pick([3, 90]) }, entity), () => [random(), random()],
    () => Object.fromEntries(Array.from({ length: pick([6, 7, 27, 28]) }, (_, i) => [`k${i}`, entity()])),
  ])();

  function mutate(value, depth = 0) {
    if (depth && random() < 0.03) return depth < 3 ? create() : pick(PRIMITIVES);
    if (typeof value === "number") return pick([value + 1, value - random(), value + 0.001, value]);
    if (typeof value !== "object" || !value) return value;

    const share = pick([0.05, 0.5, 1]), change = (part) => random() < share ? mutate(part, depth + 1) : part;
    const entries = Object.entries(value).map(([key, part]) => [key, change(part)]), at = Math.floor(random() * (entries.length + 1));
    pick([() => {}, () => {}, () => entries.splice(at, pick([1, 2, 70])), () => entries.reverse(), () => entries.splice(at, 0, [pick(KEYS), depth < 2 ? create() : 1])])();
    return Array.isArray(value) ? entries.map(([, part]) => part) : Object.fromEntries(entries);
  }
  return { random, pick, mutate };
}

// A lost, late, repeated or oversized frame never corrupts a view.
test("every frame that a client decodes is the room's view, whatever the network loses or reorders", () => {
  const codec = new DeltaCodec(DECIMALS), counts = { decoded: 0, ignored: 0, reliable: 0 };
  for (let seed = 0; seed < SEEDS; seed++) {
    const { random, pick, mutate } = mutator(seed), loss = pick([0, 0.1, 0.6]), views = [], network = [];
    const settings = { tickEvery: 50, decimals: DECIMALS, codec };
    const simulation = { tick: 0, settings, deltaOf: (base, view) => encode(codec, base, view) };
    const transmit = (deliver, isReliable) => {
      for (let copies = isReliable ? 1 : random() < loss ? 0 : pick([1, 1, 2]); copies--;) network.push({ at: simulation.tick + pick([0, 1, 2, 9]), deliver });
    };

    let view = { a: mutate({}), b: [] };
    const stream = new FrameStream(simulation, 1, { applied: 0, received: 0 }), start = stream.describe(view), client = new FrameDecoder(start.realtime, JSON.parse(start.view));
    stream.start(view);
    const session = {
      send(data, how) {
        const bytes = data.slice();
        if (!how) counts.reliable++;
        transmit(() => {
          const frame = client.decode(bytes), { newest } = client;
          counts[frame ? "decoded" : "ignored"]++;
          if (frame) assert.equal(JSON.stringify(frame.view), JSON.stringify(codec.round(views[frame.header.tick])), `seed ${seed}, tick ${frame.header.tick}`);
          assert.ok(isDeeplyFrozen(frame?.view), `seed ${seed}`);
          transmit(() => stream.acknowledge(newest), !how);
        }, !how);
      },
    };

    for (; simulation.tick < 120; simulation.tick++) {
      view = views[simulation.tick] = random() < 0.02 ? { ...view, big: "x".repeat(40_000) + simulation.tick } : mutate(view);
      if (stream.isReady) stream.send(session, view, false);
      for (const { at, deliver } of network) if (at === simulation.tick) deliver();
    }
    assert.ok(client.newest > 0);
  }
  assert.ok(Object.values(counts).every((count) => count > 0), JSON.stringify(counts));
});

test("the decoder rejects a corrupt delta or returns plain data, and never changes the old value", () => {
  const codec = new DeltaCodec(DECIMALS), builtins = describeBuiltins(), outcomes = new Set();
  for (let seed = 0; seed < SEEDS; seed++) {
    const { random, pick, mutate } = mutator(seed);
    let before = mutate(mutate({ a: [], b: { x: 1 }, c: [{ x: 1 }, { x: 2 }] }));
    for (let i = 0; i < 30; i++) {
      const after = mutate(before), valid = encode(codec, before, after), text = JSON.stringify(before);
      for (let j = 0; j < 20; j++) {
        const bytes = [...valid], byte = () => pick([0, 1, 2, 3, 4, 127, 128, 255, Math.floor(256 * random())]);
        bytes.splice(Math.floor(random() * bytes.length), pick([0, 1, 1, 1e6]), ...Array.from({ length: pick([0, 1, 1, 9]) }, byte));
        let value;
        try {
          value = codec.decode(new Reader(Uint8Array.from(bytes)), before);
        } catch (error) {
          assert.ok(error instanceof SyntaxError, error);
        }
        outcomes.add(value === undefined);
        JSON.stringify(value ?? null, (_, part) => (assert.ok(part !== undefined && !Number.isNaN(part)), part));
      }
      assert.equal(JSON.stringify(before), text);
      before = after;
    }
  }
  assert.deepEqual([outcomes.size, describeBuiltins()], [2, builtins]);
});
