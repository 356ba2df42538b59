import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { type Player, type TestApp, startApp } from "@trunkline/backend/testing";
import { encodeInputs } from "./input.ts";
import { moveShip } from "./physics.ts";
import { handlers } from "./rooms.ts";
import { type Game, SEATS } from "./state.ts";
import { decodeGame, isMotion } from "./updates.ts";

const MATCH = "match:0000000001-eu";
const input = (number: number, more = {}) => ({ number, x: 1, y: 0, aim: 0, fire: false, seenTick: 0, ...more });

async function quickMatch(app: TestApp, user: string, region: string) {
  const player = await app.join("lobby", user, { region });
  await player.send("find");
  return String(Buffer.from(await player.next()));
}

/** Returns the game as the player's client would see it, even if every motion but the last was lost. */
const seenBy = ({ received }: Player) => decodeGame(received.findLast((message) => !isMotion(message)), received.findLast(isMotion));

/** Starts a node and the backend, and gives Ann the first seat. The match advances only in `app.tick`. */
async function startMatch(t: TestContext) {
  const app = await startApp(t, handlers, { messages: "bytes", manualTicks: true });
  const ann = await app.join(MATCH, "ann");
  await app.tick(MATCH);

  const edit = (change: (game: Game) => unknown) => app.do(MATCH, (room) => void change(room.data.game));
  return { app, ann, edit };
}

// `npm run deploy` aborts if a test fails, so keep one that plays a whole match.
test("two players meet in the lobby, play a match to its end, and reach the leaderboard", async (t) => {
  const app = await startApp(t, handlers, { messages: "bytes", manualTicks: true });
  const match = await quickMatch(app, "ann", "eu");
  const ann = await app.join(match, "ann");
  await app.join(await quickMatch(app, "bob", "eu"), "bob");
  await app.do(match, ({ data: { game } }) => void (game.endTick = 300)); // ten seconds, with the bots

  for (let second = 1; second <= 10; second++) {
    ann.post(encodeInputs([input(second, { fire: true })]));
    await app.tick(match, 30);
  }
  const eve = await app.join("leaderboard", "eve");
  await eve.next((rows: Uint8Array) => JSON.parse(String(Buffer.from(rows))).length === 2);

  await app.fireAlarm(match);
  await ann.closed();
});

test("neither a flood of inputs nor bad bytes make a ship faster than the page predicts", async (t) => {
  const { app, ann, edit } = await startMatch(t);
  await edit((game) => Object.assign(game.ships[0], { x: 300, y: 100 }));

  for (let tick = 0; tick < 10; tick++) {
    for (let i = 1; i <= 20; i++) ann.post(encodeInputs([input(tick * 20 + i, { x: 1000 })]));
    for (const bad of ["{", new Uint8Array(100).fill(255)]) ann.post(bad);
    await app.tick(MATCH);
  }

  const [ship] = seenBy(ann).ships;
  const predicted = { ...ship, x: 300, vx: 0 };
  for (let tick = 0; tick < 11; tick++) moveShip(predicted, input(0)); // the first tick earned credit for one more input
  assert.equal(Math.round(ship.x), Math.round(predicted.x));
});

test("each input moves the ship once, although messages are lost, repeated and reordered", async (t) => {
  const { app, ann, edit } = await startMatch(t);
  await edit((game) => Object.assign(game.ships[0], { x: 300, y: 100 }));

  const inputs = [1, 2, 3, 4, 5, 6, 7, 8, 9].map((number) => input(number, { x: number / 8 - 0.25 }));
  for (const count of [1, 3, 3, 2, 9, 8]) ann.post(encodeInputs(inputs.slice(0, count)), { unreliable: true });
  await app.tick(MATCH, 20);

  const [ship] = seenBy(ann).ships;
  const predicted = { ...ship, x: 300, vx: 0 };
  for (const input of inputs) moveShip(predicted, input);
  assert.deepEqual([ship.lastInput, ship.x], [9, Math.fround(predicted.x)]);
});

test("a bullet hits a ship where the shooter has seen it", async (t) => {
  const { app, ann, edit } = await startMatch(t);
  await app.join(MATCH, "bob");
  await edit((game) => {
    game.tick = 100; // the shields are down
    Object.assign(game.ships[0], { x: 500, y: 40 });
    Object.assign(game.ships[1], { x: 560, y: 40, health: 1 });
  });
  await app.tick(MATCH);

  // Bob is far away by the time that Ann's shot arrives.
  await edit((game) => game.ships[1].y = 1160);
  await app.tick(MATCH, 2);
  ann.post(encodeInputs([input(1, { fire: true, seenTick: 100 })]));
  await app.tick(MATCH, 2);

  assert.equal(seenBy(ann).ships[0].kills, 1);
});

test("a match goes on after a crash, and its result counts once", async (t) => {
  const { app, ann, edit } = await startMatch(t);
  await edit((game) => {
    game.endTick = 5;
    game.ships[0].kills = 3;
  });

  await app.crash();
  await app.tick(MATCH, 4);
  const eve = await app.join("leaderboard", "eve");
  await eve.next((rows: Uint8Array) => String(Buffer.from(rows)) !== "[]");

  await app.crash();
  await app.tick(MATCH);
  assert.equal(seenBy(ann).over, true);

  await app.fireAlarm(MATCH);
  await ann.closed();
  await app.awaitPosts();
  assert.deepEqual(await app.do("leaderboard", (room) => room.data), [{ user: "ann", name: "ann", wins: 1, kills: 3, matches: 1 }]);
});

test("players take the bots' seats, and a bot keeps the ship of one who leaves", async (t) => {
  const { app, ann } = await startMatch(t);
  const bob = await app.join(MATCH, "bob");
  await bob.leave();
  for (let i = 2; i < SEATS; i++) await app.join(MATCH, `player${i}`);
  await app.tick(MATCH);
  assert.deepEqual(seenBy(ann).ships.filter(({ bot }) => bot).map(({ name }) => name), ["bob"]);

  await app.join(MATCH, "bob");
  await assert.rejects(app.join(MATCH, "eve"), /full/);
});

test("players leave no rooms behind: a deserted match is deleted, and there is one lobby and one leaderboard", async (t) => {
  const { app, ann } = await startMatch(t);
  for (const room of ["lobby:2", "leaderboard:2"]) await assert.rejects(app.join(room, "eve"), /only one/);

  await ann.leave();
  await app.crash();
  await app.fireAlarm(MATCH);
  await app.fireAlarm(MATCH);
  assert.equal(await app.do(MATCH, (room) => room.data.game.ships[0].id), "bot:0"); // the same name now opens a new match
});

test("the quick match fills a match of the player's region, until its last quarter", async (t) => {
  const { app, edit } = await startMatch(t);
  await app.awaitPosts();
  assert.match(await quickMatch(app, "far", "us"), /-us$/);
  for (let i = 1; i < SEATS; i++) assert.equal(await quickMatch(app, `player${i}`, "eu"), MATCH);

  const second = await quickMatch(app, "bob", "eu");
  assert.notEqual(second, MATCH);

  // Invited friends take the seats that the lobby reserved.
  for (let i = 1; i < SEATS; i++) await app.join(MATCH, `friend${i}`);
  await app.awaitPosts();
  assert.equal(await quickMatch(app, "player1", "eu"), second);

  await edit((game) => game.tick = game.endTick * 0.75 - 1);
  await app.tick(MATCH);
  await app.awaitPosts();
  assert.equal(await quickMatch(app, "ann", "eu"), second);
});
