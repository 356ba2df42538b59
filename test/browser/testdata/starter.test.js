// Runs in a starter's folder, for the orders of events that two windows cannot force.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Room } from "@trunkline/rooms";
import { startGame } from "@trunkline/rooms/testing";
import { chooseColumn } from "./server/computer.ts";
import { INVITE_MS, KEEP_MS, MAX_NAME_LENGTH, TURN_MS, VERSION, cell, newGame, play } from "./server/game.ts";
import { rooms } from "./server/rooms.ts";

const MADE_UP = "0000000001";
const start = (t, options) => startGame(t, rooms, { timeout: 20_000, ...options });
const namesIn = ({ state }) => state.players.map(({ name }) => name);
const outcomeOf = ({ result, winner }) => [result, winner];
const find = (game, user) => game.as(user).match.match();
const invite = (game, user) => game.as(user).match.invite();
const timeLeft = (game, id) => game.do("match", id, (match) => match.alarmAt - Date.now());

/** Returns a user's connection to a match, once she has joined it. */
async function enter(game, user, id) {
  const match = game.as(user).match(id);
  await match.joined;
  return match;
}

/** Lets Ann and Bob meet, and returns when their match has both. */
async function pair(game) {
  const ann = await find(game, "ann");
  return { id: ann.id, ann, bob: await find(game, "bob") };
}

/** Lets the clock of a match run out, and returns the result and the winner. */
async function runOut(game, id) {
  await game.fireAlarm("match", id);
  return outcomeOf(await game.do("match", id, ({ state }) => state));
}

/** Waits until a user's connection to a room meets a condition. */
const until = (room, isMet) => new Promise((resolve) => {
  const check = () => isMet(room) && resolve();
  room.subscribe(check);
  check();
});

function gameAfter(columns) {
  const game = newGame();
  for (const x of columns) play(game, x);
  return game;
}

test("players who click at once are paired, and a waiting player's second click leads to the same seat", async (t) => {
  const game = await start(t), users = ["ann", "bob", "eve"];
  const matches = await Promise.all(users.map((user) => find(game, user)));
  await game.awaitPosts();
  assert.deepEqual(matches.map(({ state }) => state.players.length).sort(), [1, 2, 2]);

  const alone = matches.findIndex(({ state }) => state.players.length === 1), again = await find(game, users[alone]);
  assert.deepEqual([again.id, namesIn(again)], [matches[alone].id, [users[alone]]]);
});

test("of those who follow one invitation, one gets the seat", async (t) => {
  const game = await start(t), ann = await invite(game, "ann");
  const outcomes = await Promise.allSettled(["bob", "eve", "joe"].map((user) => enter(game, user, ann.id)));
  assert.deepEqual(outcomes.map(({ reason }) => reason?.code).sort(), ["closed", "closed", undefined]);
  await game.awaitPosts();
  assert.equal(ann.state.players.length, 2);
});

test("no search takes an invited seat, or that of a player who is away", async (t) => {
  const game = await start(t), { ann, bob } = await pair(game);
  await invite(game, "joe");
  await ann.close();
  await game.awaitPosts();
  assert.deepEqual([namesIn(await find(game, "eve")), namesIn(bob)], [["eve"], ["ann", "bob"]]);
});

test("an invitation outlasts its host's absence, and waits longer for the first move", async (t) => {
  const game = await start(t), host = await invite(game, "ann"), { id } = host;
  await host.close();
  await enter(game, "bob", id);
  await assert.rejects(enter(game, "eve", id), { code: "closed" });
  const ann = await enter(game, "ann", id);
  assert.deepEqual(namesIn(ann), ["ann", "bob"]);

  const limit = await timeLeft(game, id);
  assert.ok(limit > INVITE_MS - 20_000 && limit <= INVITE_MS);
  await ann.drop({ column: 0, moves: 0 });
  assert.ok(await timeLeft(game, id) > TURN_MS - 20_000 && await timeLeft(game, id) <= TURN_MS);
});

test("an invitation expires only while its host is away", async (t) => {
  const game = await start(t), host = await invite(game, "ann"), { id } = host;
  await host.close();
  const again = await enter(game, "ann", id);
  assert.equal(await game.do("match", id, (match) => match.alarmAt), null);

  await again.close();
  await game.fireAlarm("match", id);
  await assert.rejects(enter(game, "bob", id), { code: "not-found" });
});

test("a player who was away at the end still sees the result", async (t) => {
  const game = await start(t), { id, ann } = await pair(game);
  await ann.close();
  await runOut(game, id);
  assert.ok(await timeLeft(game, id) > KEEP_MS - 20_000 && KEEP_MS >= 3_600_000);
  assert.deepEqual(outcomeOf((await enter(game, "ann", id)).state), ["timeout", 1]);
});

test("a rematch needs a result and both players, and the other one begins it", async (t) => {
  const game = await start(t), ann = await invite(game, "ann"), bob = await enter(game, "bob", ann.id);
  await assert.rejects(ann.rematch(), { code: "not-over" });
  await ann.drop({ column: 0, moves: 0 });
  await runOut(game, ann.id);
  await ann.rematch();
  await ann.rematch();
  assert.deepEqual([bob.state.result, bob.state.rematchBy], ["timeout", 0]);

  await bob.rematch();
  await bob.drop({ column: 1, moves: 0 });
  assert.deepEqual([namesIn(ann), ann.state.columns.flat(), ann.state.rematchBy], [["bob", "ann"], [0], undefined]);
});

test("a turn that a crash has interrupted starts again, once", async (t) => {
  const game = await start(t), { id } = await pair(game);
  await game.crash();
  assert.deepEqual(await runOut(game, id), [undefined, undefined]);
  assert.deepEqual(await runOut(game, id), ["timeout", 1]);
});

test("a match that both players have left ends on time, even after a crash", async (t) => {
  const game = await start(t), { id, ann, bob } = await pair(game);
  await Promise.all([ann.close(), bob.close()]);
  await game.do("match", id, () => {}); // commits their departure
  await game.crash();
  assert.deepEqual(await runOut(game, id), ["timeout", 1]);
});

test("a nickname applies to the running match", async (t) => {
  const game = await start(t), { ann, bob } = await pair(game);
  await ann.rename(" Annie ");
  for (const name of ["", "  ", "x".repeat(MAX_NAME_LENGTH + 1), 7]) await assert.rejects(ann.rename(name), { code: "invalid-input" });
  assert.deepEqual([namesIn(ann), namesIn(bob)], [["Annie", "bob"], ["Annie", "bob"]]);
});

test("a match that the starter of 0.6.0 saved is played on", async (t) => {
  const game = await startGame(t, { match: class extends Room {} }, { timeout: 20_000 });
  await game.do("match", MADE_UP, (room) => room.state = { players: [{ user: "ann", name: "ann" }], columns: [[], [], [], [], [], [], []], moves: 0 });
  await game.crash(rooms);

  const ann = await enter(game, "ann", MADE_UP);
  await ann.rename("Annie");
  await enter(game, "bob", MADE_UP);
  await ann.drop({ column: 0, moves: 0 });
  assert.deepEqual([ann.state.moves, namesIn(ann)], [1, ["Annie", "bob"]]);
});

test("a player waits without a time limit, and is nobody's opponent once she has left", async (t) => {
  const game = await start(t), ann = await find(game, "ann");
  assert.equal(await game.do("match", ann.id, (match) => match.alarmAt), null);
  await ann.close();
  await game.awaitPosts();
  assert.deepEqual(namesIn(await find(game, "bob")), ["bob"]);
});

test("a finished match is deleted through a crash", async (t) => {
  const game = await start(t), { id, ann } = await pair(game);
  await game.do("match", id, (match) => {
    match.alarm();
    match.alarmAt += 3_600_000;
  });
  await game.crash();
  await game.do("match", id, (match) => match.alarmAt = Date.now());
  await until(ann, ({ status }) => status === "closed");
  assert.deepEqual([ann.error.code, outcomeOf(ann.state)], ["deleted", ["timeout", 1]]);
  await assert.rejects(enter(game, "ann", id), { code: "not-found" }); // as after a reload
});

test("a room that the page cannot open is no match", async (t) => {
  const game = await start(t);
  await assert.rejects(game.app.join("chess", "ann"), { code: 4000, message: /chess/ });
});

test("a player gets a new match once her own is over", async (t) => {
  const game = await start(t), { id } = await pair(game);
  await find(game, "eve");
  await runOut(game, id);
  await game.awaitPosts();
  assert.deepEqual(namesIn(await find(game, "ann")), ["eve", "ann"]);
});

test("the computer takes only a free seat, keeps it from others, and moves after a crash", async (t) => {
  const game = await start(t), { bob } = await pair(game), eve = await find(game, "eve");
  await assert.rejects(bob.playComputer(), { code: "has-opponent" });
  await eve.playComputer();
  await assert.rejects(eve.playComputer(), { code: "has-opponent" });
  await assert.rejects(enter(game, "joe", eve.id), { code: "closed" });
  assert.deepEqual(namesIn(await find(game, "joe")), ["joe"]);

  await eve.drop({ column: 0, moves: 0 });
  await game.crash();
  await until(eve, ({ state }) => state.moves === 2);
  assert.deepEqual([eve.state.players[1], eve.state.columns.flat()], [{ name: "Computer", online: true }, [0, 1]]);
  assert.deepEqual(await runOut(game, eve.id), ["timeout", 1]);
});

test("the computer prefers a win to a block, and avoids a full column", () => {
  assert.equal(chooseColumn(gameAfter([0, 6, 0, 6, 1, 6, 0])), 6);
  assert.equal(chooseColumn(gameAfter([0, 6, 0, 6, 0])), 0);
  assert.equal(chooseColumn(gameAfter([3, 3, 3, 3, 3, 3, 0])), 2);
});

test("the last move and the winning line are marked", () => {
  const game = gameAfter([0, 1, 1, 2, 3, 2, 3, 3, 3, 6]);
  assert.deepEqual([game.lastCell, game.winningCells], [cell(6, 0), undefined]);
  play(game, 2);
  assert.deepEqual(outcomeOf(game), ["line", 0]);
  assert.deepEqual(new Set(game.winningCells), new Set([0, 1, 2, 3].map((n) => cell(n, n))));
});

test("a repeated, malformed or untimely move changes nothing", async (t) => {
  const game = await start(t), { id, ann, bob } = await pair(game);
  await assert.rejects(enter(game, "eve", id), { code: "closed" });
  await ann.drop({ column: 3, moves: 0 });
  await bob.drop({ column: 3, moves: 1 });
  for (const [player, move, code] of [
    [ann, { column: 3, moves: 0 }, "not-your-turn"],
    [bob, { column: 3, moves: 2 }, "not-your-turn"],
    [ann, { column: 7, moves: 2 }, "no-space"],
    [ann, { column: -1, moves: 2 }, "no-space"],
    [ann, { column: 1.5, moves: 2 }, "invalid-input"],
    [ann, { column: "length", moves: 2 }, "invalid-input"],
    [ann, { column: 3, moves: "x" }, "invalid-input"],
    [ann, "{", "invalid-input"],
  ]) await assert.rejects(player.drop(move), { code });
  await runOut(game, id);
  await assert.rejects(ann.drop({ column: 3, moves: 2 }), { code: "not-running" });
  assert.deepEqual(ann.state.columns.flat(), [0, 1]);
});

test("a move that was made during an outage counts, although the turn's deadline has passed", async (t) => {
  const game = await start(t), { id, ann, bob } = await pair(game);
  const deadline = await game.do("match", id, (match) => match.alarmAt = Date.now() + 20_000); // the node accepts no clock far ahead

  let move;
  await game.crash({
    get match() { // the kit reads this when one backend has died, and the next has not started
      const now = Date.now, outage = deadline + 1 - now();
      t.mock.method(Date, "now", () => now() + outage);
      move ??= ann.drop({ column: 3, moves: 0 });
      return rooms.match;
    },
  });
  await move;
  assert.deepEqual([bob.state.moves, bob.state.result], [1, undefined]);
  assert.deepEqual(await runOut(game, id), ["timeout", 0]);
});

test("no time runs out while all pages are outdated, but one page cannot stop the clock", async (t) => {
  const game = await start(t), { id } = await pair(game);
  const setVersions = (...versions) => game.app.do(`match:${id}`, (room) => room.sessions.forEach(({ info }, i) => info.version = String(versions[i])));
  await setVersions(VERSION - 1, VERSION - 1);
  assert.deepEqual(await runOut(game, id), [undefined, undefined]);
  await setVersions(VERSION - 1, VERSION);
  assert.deepEqual(await runOut(game, id), ["timeout", 1]);
});

test("a match of a later version stays in the store as it is", async (t) => {
  class Later extends Room {
    version = VERSION + 1;
  }
  const later = { match: Later }, game = await startGame(t, later, { timeout: 20_000, allowFailures: true });
  await game.do("match", MADE_UP, (room) => room.state = { unknown: true });
  await game.crash(rooms);
  await assert.rejects(game.app.join(`match:${MADE_UP}`, "ann"), { code: 1011 });
  await game.crash(later);
  assert.deepEqual(await game.do("match", MADE_UP, ({ state }) => state), { unknown: true });
});
