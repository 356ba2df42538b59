// Runs in a shooter's folder, for the losses and the orders of events that two windows cannot force.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startApp } from "@trunkline/backend/testing";
import { InputQueue, MAX_BURST } from "./server/input.ts";
import { BULLET_TICKS } from "./server/physics.ts";
import { handlers } from "./server/rooms.ts";
import { newGame, step, takeSeat } from "./server/rules.ts";
import { SEATS, TICK_MS, TICK_RATE } from "./server/state.ts";
import { decodeGame, encodeMotion, isMotion } from "./server/updates.ts";
import { Interpolation } from "./web/interpolation.ts";
import { Prediction } from "./web/prediction.ts";

const MATCH = "match:0000000001-eu", DATAGRAM = 1000;
const RIGHT = { x: 1, y: 0, aim: 0, fire: false };
const bytesOf = (array) => new Uint8Array(array.buffer);

/** Returns a snapshot with one ship and one bullet, which have moved by a fixed distance in each tick. */
const snapshot = (tick) => ({ tick, ships: [{ id: "bob", x: tick * 9, y: 0, aim: 0 }], bullets: [{ id: 1, x: tick * 26, y: 0, aim: 0 }] });

/** Gives each of the ticks that `arrives` to an interpolation, and returns what it shows in each. */
function watch(others, from, to, arrives = () => true) {
  const shown = [];
  for (let tick = from; tick < to; tick++) {
    if (arrives(tick)) others.add(snapshot(tick));
    shown.push(others.advance(TICK_MS));
  }
  return shown;
}

test("a burst of lost messages loses no input, and the prediction needs no correction", () => {
  const game = newGame(60), queue = new InputQueue(), applied = [];
  for (let seat = 0; seat < SEATS; seat++) takeSeat(game, `player${seat}`, "Pilot");
  const [ship] = game.ships, own = new Prediction(ship);
  for (let tick = 1; tick <= 40; tick++) {
    const message = own.step(RIGHT, game), predicted = own.applyTo(game, 0).ships[0].x;
    if (tick < 10 || tick >= 10 + MAX_BURST - 1) queue.add(bytesOf(message));
    const inputs = queue.take(TICK_MS);
    applied.push(...inputs.map(({ number }) => number));
    step(game, new Map([[ship.id, inputs]]), []);
    own.reconcile(ship);
    assert.equal(own.applyTo(game, 0).ships[0].x, predicted);
  }
  assert.deepEqual(applied.slice(0, 39), Array.from({ length: 39 }, (_, i) => i + 1));
});

test("the inputs from the pause of a crash leave no backlog on the next backend", () => {
  const game = newGame(60), own = new Prediction(game.ships[0]), queue = new InputQueue();
  for (let tick = 0; tick < 2 * TICK_RATE; tick++) own.step(RIGHT, game);
  queue.add(bytesOf(own.step(RIGHT, game)));
  assert.deepEqual(queue.take(TICK_MS).map(({ number }) => number), [TICK_RATE]);
});

test("ships and bullets fly on evenly through lost motions, and the tick for lag compensation is the one on the screen", () => {
  const shown = watch(new Interpolation(), 0, 200, (tick) => tick % 20 < 18).slice(100);
  shown.slice(1).forEach(({ tick, ships: [ship], bullets: [bullet] }, i) => {
    const ticks = (ship.x - shown[i].ships[0].x) / 9;
    assert.ok(ticks > 0.8 && ticks < 1.2, `the ship has moved by ${ticks} ticks`);
    assert.ok(Math.abs(bullet.x / 26 - ship.x / 9) < 1e-6);
    assert.ok(Math.abs(ship.x / 9 - tick - 0.5) < 0.5 + 1e-6);
  });
});

test("the screen follows at once when a crash rewinds the game, and after a long outage", () => {
  const others = new Interpolation();
  watch(others, 0, 100);
  assert.equal(watch(others, 75, 76)[0].tick, 75);
  assert.equal(watch(others, 300, 301)[0].tick, 300);
});

test("the motion fits into a datagram while all ships fire as fast as they can", () => {
  const game = newGame(60), bulletsOfAShip = Math.ceil((BULLET_TICKS + MAX_BURST) / 8); // a ship fires with every eighth input
  game.bullets = Array(SEATS * bulletsOfAShip).fill({ id: 1, seat: 0, x: 0, y: 0, aim: 0 });
  assert.ok(encodeMotion(game).byteLength <= DATAGRAM);
});

test("the facts are sent only when they change, and again after a reconnect and a crash", async (t) => {
  const app = await startApp(t, handlers, { messages: "bytes", manualTicks: true, timeout: 20_000 });
  const ann = await app.join(MATCH, "ann"), facts = () => ann.received.filter((message) => !isMotion(message));
  await app.tick(MATCH);
  const sent = facts().length;
  await app.tick(MATCH, 10);
  assert.equal(facts().length, sent);
  await app.do(MATCH, ({ data }) => data.game.ships[0].kills = 2);
  await app.tick(MATCH);
  assert.equal(facts().length, sent + 1);
  for (const disturb of [() => ann.drop().then(() => ann.reconnect()), () => app.crash()]) {
    ann.received.length = 0;
    await disturb();
    await app.tick(MATCH);
    assert.equal(decodeGame(facts().at(-1), ann.received.findLast(isMotion)).ships[0].kills, 2);
  }
});
