// Runs in a shooter's folder, for what two windows cannot force. sdk/js/test/rooms/realtime-network.test.js covers loss and reordering.
import assert from "node:assert/strict";
import { test } from "node:test";
import { smooth } from "@trunkline/rooms/play";
import { startGame } from "@trunkline/rooms/testing";
import { Arena } from "./server/arena.ts";
import { steer } from "./server/physics.ts";
import { rooms } from "./server/rooms.ts";
import { applyInput, newGame, step, takeSeat } from "./server/rules.ts";
import { SEATS, TICK_RATE } from "./server/state.ts";
import { Writer } from "./vendor/rooms/shared/realtime/bytes.js";
import { DeltaCodec } from "./vendor/rooms/shared/realtime/delta.js";

const DATAGRAM = 1000, FRAME_HEADER = 20;

test("the prediction of a ship and its bullets needs no correction beyond the rounding of views", async (t) => {
  const app = await startGame(t, rooms, { timeout: 20_000 }), ann = await app.as("ann").arena.match();
  const frame = smooth(ann, { own: ({ ships }) => ships[0], predict: { steer } });
  const placesOf = (ship) => [ship, ...ship.bullets].flatMap(({ x, y }) => [x, y]);
  frame(0);
  for (let round = 0; round < 3; round++) {
    for (let i = 0; i < 6; i++) ann.steer({ x: 0.7, y: -0.3, aim: 0.01 * i, fire: true });
    const predicted = placesOf(frame(0).ships[0]);
    await app.tick("arena", ann.id, 6);
    const confirmed = placesOf(ann.state.ships[0]);
    assert.ok(confirmed.length > 2 && confirmed.length === predicted.length);
    confirmed.forEach((place, i) => assert.ok(Math.abs(place - predicted[i]) < 0.3, `predicted ${predicted}, got ${confirmed}`));
  }
});

test("a frame fits into a datagram while all ships fire as fast as they can, even after a second without an acknowledgement", () => {
  const game = newGame(60), codec = new DeltaCodec(new Arena().decimals), views = [];
  for (let seat = 0; seat < SEATS; seat++) takeSeat(game, `player${seat}`, "Pilot");
  for (let tick = 0; tick < 4 * TICK_RATE; tick++) {
    for (const ship of game.ships) {
      Object.assign(ship, { x: 30 + ship.seat, y: 25 + 15 * ship.seat }); // a lane without walls
      steer(ship, { x: 1, y: 0.1, aim: tick / 1e4, fire: true });
      ship.inputTick = game.tick;
    }
    step(game);
    views.push(structuredClone(game));
  }
  assert.ok(views.some(({ ships }) => ships.every(({ bullets }) => bullets.length === 3)));
  views.slice(TICK_RATE).forEach((view, i) => {
    const writer = new Writer();
    codec.encode(writer, views[i], view);
    assert.ok(FRAME_HEADER + writer.length <= DATAGRAM, `${writer.length} bytes`);
  });
});

test("the scores reach a player, and again after a crash", async (t) => {
  const app = await startGame(t, rooms, { timeout: 20_000 }), ann = await app.as("ann").arena.match();
  await app.do("arena", ann.id, ({ state }) => state.ships[0].kills = 2);
  await app.tick("arena", ann.id);
  assert.equal(ann.state.ships[0].kills, 2);
  await app.crash();
  await app.tick("arena", ann.id);
  assert.deepEqual([ann.state.ships[0].kills, ann.state.ships[0].bot], [2, false]);
});

test("a player keeps the ship and its score after a dropped connection, also one that outlasts the session", async (t) => {
  const app = await startGame(t, rooms, { timeout: 20_000 }), joins = t.mock.method(app.app, "join");
  const ann = await app.as("ann").arena.match(), bob = app.as("bob").arena(ann.id);
  const summaryOf = ({ state: { ships: [, { id, bot, kills, shots }] } }) => ({ id, bot, kills, shots });
  await bob.joined;
  const connection = await joins.mock.calls.at(-1).result;
  await app.do("arena", ann.id, ({ state }) => void (state.ships[1].kills = 3));

  await connection.drop();
  await connection.reconnect();
  bob.steer({ x: 0, y: 0, aim: 0, fire: true });
  await app.tick("arena", ann.id);
  assert.deepEqual(summaryOf(bob), { id: "bob", bot: false, kills: 3, shots: 1 });

  await bob.close(); // the room sees the same `leave` as when a session expires
  await app.as("eve").arena(ann.id).joined; // a newcomer must take another ship
  await app.do("arena", ann.id, () => {});
  assert.deepEqual(summaryOf(ann), { id: "bob", bot: true, kills: 3, shots: 1 });

  const again = app.as("bob").arena(ann.id);
  await again.joined;
  assert.deepEqual(summaryOf(again), { id: "bob", bot: false, kills: 3, shots: 1 });
});

test("a player who is away when the seats close can return, and is on the leaderboard even if away at the end", async (t) => {
  const app = await startGame(t, rooms, { timeout: 20_000 }), ann = await app.as("ann").arena.match(), { id } = ann;
  await app.as("bob").arena(id).joined;
  await ann.close();
  await app.do("arena", id, ({ state }) => void (state.tick = state.endTick - 3));
  await app.tick("arena", id);
  await assert.rejects(app.as("eve").arena(id).joined, { code: "closed" });

  const again = app.as("ann").arena(id);
  assert.equal((await again.joined).ships[0].bot, false);
  await again.close();
  await app.tick("arena", id, 2);
  const leaderboard = app.as("eve").leaderboard();
  await new Promise((resolve) => leaderboard.subscribe(() => leaderboard.state?.length && resolve()));
  assert.deepEqual(leaderboard.state.map(({ user }) => user).sort(), ["ann", "bob"]);
});

test("a kill counts for a player or a bot, but not for a bot that stands in for a player", () => {
  function killsOf(pilot) {
    const game = { ...newGame(60), tick: 100 }, [ship, victim] = game.ships;
    Object.assign(ship, { x: 500, y: 40, ...pilot });
    Object.assign(victim, { x: 530, y: 40, health: 1 });
    applyInput(game, ship, { x: 0, y: 0, aim: 0, fire: true });
    assert.equal(victim.health, 0);
    return ship.kills;
  }
  assert.deepEqual([{ id: "ann", bot: false }, { id: "bot:0", bot: true }, { id: "ann", bot: true }].map(killsOf), [1, 1, 0]);
});

test("a ship that its shooter still sees is not destroyed twice", () => {
  const game = { ...newGame(60), tick: 100 }, [ship, victim] = game.ships;
  Object.assign(ship, { x: 500, y: 40 });
  Object.assign(victim, { x: 530, y: 40, health: 1 });
  const seen = structuredClone(game);
  victim.health = 0;
  applyInput(game, ship, { x: 0, y: 0, aim: 0, fire: true }, seen);
  assert.deepEqual([ship.kills, victim.health, ship.bullets.length], [0, 0, 1]);
});
