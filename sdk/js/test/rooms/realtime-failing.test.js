// What one player's failing inputs cost the others, in fake time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { RealtimeRoom, input, refuse } from "../../rooms/server/rooms.js";
import { Mirror } from "../../rooms/server/state/mirror.js";
import { World, pass } from "../realtime.js";

const USERS = Array.from({ length: 16 }, (_, i) => `u${i}`), CULPRIT = "u7";
const FAILURES = { refuses: () => refuse("no"), throws: () => assert.fail("a bug"), "stores NaN": (state) => void (state.x = NaN) };

/** Every user sends three inputs per round, and the culprit's second may fail. Returns how many comparisons of the state that adds to a round. */
async function play(t, fail, isFailing) {
  const runs = [], rounds = 20, fails = (round) => round >= 0 && isFailing(round);
  const world = new World(t, class extends RealtimeRoom {
    inputsPerPacket = 1;
    state = { x: 0, log: [] };
    view() { return this.state.x; }
    #run(name, round) {
      runs.push(`${this.user} ${name} ${round}`);
      if (this.user !== CULPRIT) return undefined;
      this.state.log.push(`${name} ${round}`);
      return name === "fire" && fails(round) ? fail(this.state) : undefined;
    }
    aim = input(z.number(), (round) => this.#run("aim", round));
    fire = input(z.number(), (round) => this.#run("fire", round));
    walk = input(z.number(), (round) => this.#run("walk", round));
  });
  const players = await Promise.all(USERS.map((user) => world.join(user)));
  async function send(round) {
    for (const player of players) for (const name of ["aim", "fire", "walk"]) player[name](round);
    await pass(200);
  }

  const transactions = t.mock.method(Mirror.prototype, "begin").mock;
  await send(-1);
  const healthy = transactions.callCount();
  await send(0);
  runs.length = 0;
  transactions.resetCalls();
  for (let round = 1; round <= rounds; round++) await send(round);
  const applied = (round) => ["aim", "fire", "walk"].filter((name) => name !== "fire" || !fails(round)).map((name) => `${name} ${round}`);
  assert.deepEqual(world.state.log, Array.from({ length: rounds + 2 }, (_, i) => applied(i - 1)).flat());
  assert.deepEqual([runs.filter((run) => !run.startsWith(CULPRIT)).length / rounds, new Set(runs).size / rounds], [45, 48]);
  return transactions.callCount() / rounds - healthy;
}

for (const [name, fail] of Object.entries(FAILURES)) {
  // After an input's first failure, its further failures make no other player's input run again.
  test(`an input that ${name} on every tick runs alone, in its player's order`, async (t) => {
    assert.equal(await play(t, fail, () => true), 2);
  });

  test(`an input that ${name} on every other tick repeats no other player's input`, async (t) => {
    assert.ok(await play(t, fail, (round) => round % 2 === 0) <= 3);
  });
}

// The time to undo a player's repeated failures counts toward their CPU share, so that they cannot slow a room with a large state.
test("a player pays for the passes over the state that their failing inputs cause, and causes none while they are skipped", async (t) => {
  const world = new World(t, class extends RealtimeRoom {
    inputsPerPacket = 1;
    view() { return 0; }
    fire = input(z.boolean(), (hasAmmo) => hasAmmo || refuse("no-ammo"));
  });
  const [ann, eve] = [await world.join("ann"), await world.join("eve")], payers = [], { end } = Mirror.prototype;
  let payer = "", skipped = "";
  world.room.runFor = ({ user }, action) => {
    if (user === skipped) return undefined;
    const outer = payer;
    payer = user;
    try {
      return action();
    } finally {
      payer = outer;
    }
  };
  t.mock.method(Mirror.prototype, "end", function (hasSucceeded) {
    payers.push(payer);
    end.call(this, hasSucceeded);
  });
  async function round(hasAmmo) {
    payers.length = 0;
    ann.fire(true);
    eve.fire(hasAmmo);
    await pass(200);
    return [...payers];
  }

  assert.deepEqual(await round(true), [""]);
  await round(false);
  for (const hasAmmo of [false, true, false]) assert.deepEqual(await round(hasAmmo), ["", "eve"]);
  skipped = "eve";
  assert.deepEqual([await round(false), world.errors], [[""], []]);
});

test("an input that has stopped failing returns to its place", async (t) => {
  const world = new World(t, class extends RealtimeRoom {
    inputsPerPacket = 1;
    state = { order: [] };
    view() { return 0; }
    fire = input(z.boolean(), (hasAmmo) => hasAmmo ? void this.state.order.push(this.user) : refuse("no-ammo"));
  });
  const [ann, bob] = [await world.join("ann"), await world.join("bob")], firsts = [];
  for (let round = 0; round < 103; round++) {
    ann.fire(round !== 1);
    bob.fire(true);
    await pass(200);
    firsts.push(world.state.order.at(-2));
  }
  assert.deepEqual(firsts, ["ann", ...Array(101).fill("bob"), "ann"]);
});
