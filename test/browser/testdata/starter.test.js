// Runs in a starter's folder, for the orders of events that two windows cannot force.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Room } from "@trunkline/rooms";
import { startGame } from "@trunkline/rooms/testing";
import { INVITE_MS, MAX_NAME_LENGTH, TURN_MS, VERSION, cell, newGame, play } from "./server/game.ts";
import { rooms } from "./server/rooms.ts";

const MADE_UP = "0000000001";
const start = (t, options) => startGame(t, rooms, { timeout: 20_000, ...options });
const usersOf = ({ players }) => players.map(({ user }) => user);
const find = (game, user) => game.as(user).lobby().find();
const invite = (game, user) => game.as(user).lobby().invite();

async function listed(game) {
  await game.awaitPosts();
  return game.do("lobby", "", ({ state }) => state.matches);
}

/** Returns a user's connection to a match, once she has joined it. */
async function enter(game, user, id) {
  const match = game.as(user).match(id);
  await match.joined;
  return match;
}

/** Lets Ann and Bob meet, and returns when their match has both. */
async function pair(game) {
  const id = await find(game, "ann"), ann = await enter(game, "ann", id);
  await game.as("bob").lobby().sit(id);
  await game.awaitPosts();
  return { id, ann, bob: await enter(game, "bob", id) };
}

/** Lets the clock of a match run out, and returns the result. */
async function runOut(game, id) {
  await game.fireAlarm("match", id);
  return game.do("match", id, ({ state }) => state.result);
}

/** Waits until a user's connection to a room meets a condition. */
const until = (room, isMet) => new Promise((resolve) => {
  const check = () => isMet(room) && resolve();
  room.subscribe(check);
  check();
});

test("the lobby pairs players who click at once, and a second click leads to the same seat", async (t) => {
  const game = await start(t);
  const ids = await Promise.all(["ann", "bob", "eve"].map((user) => find(game, user)));
  assert.deepEqual((await listed(game)).map(({ players }) => players.length), [2, 1]);
  assert.deepEqual([await find(game, "ann"), await find(game, "bob"), await find(game, "eve")], ids);
});

test("a distant player who was away is paired after coming back, and the spare match is deleted", async (t) => {
  const game = await start(t), ann = game.as("ann", { region: "fra" }), id = await ann.lobby().find();
  await (await enter(game, "ann", id)).close();
  await game.awaitPosts();
  const bob = game.as("bob", { region: "syd" }), spare = bob.match(await bob.lobby().find());
  await spare.joined;
  await game.fireAlarm("lobby");
  assert.deepEqual((await listed(game)).map(usersOf), [["ann"], ["bob"]]);

  await enter(game, "ann", id);
  await game.awaitPosts();
  await game.fireAlarm("lobby");
  assert.deepEqual((await listed(game)).map(usersOf), [["ann", "bob"]]);
  await until(spare, ({ status }) => status === "closed");
  assert.deepEqual([spare.error.code, await game.do("lobby", "", (lobby) => lobby.alarmAt)], ["deleted", null]);
});

test("of those who follow one invitation, one gets the seat", async (t) => {
  const game = await start(t), id = await find(game, "ann"), ann = await enter(game, "ann", id);
  const outcomes = await Promise.allSettled(["bob", "eve", "joe"].map((user) => game.as(user).lobby().sit(id)));
  assert.deepEqual(outcomes.map(({ reason }) => reason?.code).sort(), ["no-seat", "no-seat", undefined]);
  assert.deepEqual((await listed(game)).map(usersOf), [usersOf(ann.state)]);
  assert.equal(ann.state.players.length, 2);
});

test("no pairing takes an invited seat, and the match is listed for spectators once it runs", async (t) => {
  const game = await start(t), id = await invite(game, "ann");
  assert.equal(await invite(game, "ann"), id);
  const other = await find(game, "eve"), eve = game.as("eve").lobby();
  await game.fireAlarm("lobby");
  assert.deepEqual((await listed(game)).map(usersOf), [["ann"], ["eve"]]);
  assert.equal(await game.do("lobby", "", (lobby) => lobby.alarmAt), null);
  assert.deepEqual(eve.state.matches.map((match) => match.id), [other]);

  await assert.rejects(game.as("ann").lobby().sit(id), { code: "no-seat" });
  await game.as("bob").lobby().sit(id);
  await assert.rejects(eve.sit(id), { code: "no-seat" });
  assert.deepEqual(eve.state.matches.map(usersOf), [["ann", "bob"], ["eve"]]);
  assert.deepEqual([await invite(game, "ann"), await find(game, "ann")], [id, id]);
});

test("a waiting player can switch between a search, an invitation and a friend's link", async (t) => {
  const game = await start(t);
  for (const [before, after] of [[find, invite], [invite, find]]) {
    const old = await enter(game, "ann", await before(game, "ann")), id = await after(game, "ann");
    assert.deepEqual((await listed(game)).map((match) => match.id), [id]);
    await until(old, ({ status }) => status === "closed");
  }

  const anns = await invite(game, "ann"), bobs = await invite(game, "bob");
  await Promise.allSettled([game.as("ann").lobby().sit(bobs), game.as("bob").lobby().sit(anns)]);
  assert.deepEqual((await listed(game)).map((match) => usersOf(match).sort()), [["ann", "bob"]]);
});

test("a player cannot open matches without limit by switching", async (t) => {
  const game = await start(t), ann = game.as("ann").lobby(), ids = new Set();
  for (let i = 0; i < 20; i++) ids.add(await ann.invite().catch((error) => error.code)).add(await ann.find());
  assert.deepEqual([ids.size, ids.has("rate-limited")], [11, true]);
});

test("an invitation waits longer for its absent host, until the first move", async (t) => {
  const game = await start(t), id = await invite(game, "ann");
  const timeLeft = () => game.do("match", id, (match) => match.alarmAt - Date.now());
  await (await enter(game, "ann", id)).close();
  assert.ok(await timeLeft() > INVITE_MS - TURN_MS);
  await game.as("bob").lobby().sit(id);
  await game.awaitPosts();
  assert.ok(await timeLeft() > INVITE_MS - TURN_MS);
  await game.as("ann").match(id).drop({ column: 0, moves: 0 });
  assert.ok(await timeLeft() <= TURN_MS);
});

test("a nickname applies to the running and the next match, and the lobby keeps it only while its user is online", async (t) => {
  const game = await start(t), lobby = game.as("ann").lobby(), id = await lobby.find();
  await find(game, "bob");
  const bob = await enter(game, "bob", id);
  await lobby.rename(" Annie ");
  for (const name of ["", "  ", "x".repeat(MAX_NAME_LENGTH + 1), 7]) await assert.rejects(lobby.rename(name), { code: "invalid-input" });
  assert.deepEqual([(await listed(game))[0].players[0].name, bob.state.players[0].name, lobby.state.name], ["Annie", "Annie", "Annie"]);

  await runOut(game, id);
  await game.awaitPosts();
  await lobby.find();
  assert.deepEqual((await listed(game)).map(({ players }) => players[0].name), ["Annie"]);
  await lobby.close();
  assert.deepEqual(await game.do("lobby", "", ({ state }) => state.newNames), {});
});

test("a lobby and a match that the starter of 0.6.0 saved are played on", async (t) => {
  const player = { user: "ann", name: "ann" };
  const game = await startGame(t, { lobby: class extends Room {}, match: class extends Room {} }, { timeout: 20_000 });
  await game.do("lobby", "", (room) => room.state = { matches: [{ id: MADE_UP, players: [{ ...player, online: true }] }] });
  await game.do("match", MADE_UP, (room) => room.state = { players: [player], columns: [[], [], [], [], [], [], []], moves: 0 });
  await game.crash(rooms);

  await game.as("ann").lobby().rename("Annie");
  await game.as("bob").lobby().sit(MADE_UP);
  await game.awaitPosts();
  const ann = await enter(game, "ann", MADE_UP);
  await ann.drop({ column: 0, moves: 0 });
  assert.deepEqual([ann.state.moves, ann.state.players.map(({ name }) => name)], [1, ["Annie", "bob"]]);
});

test("a player who closes her page before she arrives is nobody's opponent, and her match is abandoned", async (t) => {
  const game = await start(t), ann = game.as("ann"), id = await ann.lobby().find();
  await ann.close();
  const next = await find(game, "bob");
  assert.notEqual(next, id);
  await game.awaitPosts();
  assert.equal(await runOut(game, id), "Abandoned");
  assert.deepEqual((await listed(game)).map((match) => match.id), [next]);
});

test("a player waits for an opponent as long as she is there, and has a whole turn to come back", async (t) => {
  const game = await start(t), id = await find(game, "ann"), ann = await enter(game, "ann", id);
  assert.equal(await runOut(game, id), undefined);
  await game.do("match", id, (match) => match.alarmAt = Date.now() + TURN_MS / 2);
  const leftAt = Date.now();
  await ann.close();
  assert.ok(await game.do("match", id, (match) => match.alarmAt) >= leftAt + TURN_MS);
  assert.equal(await runOut(game, id), "Abandoned");
});

test("a finished match leaves the list through a crash and its deletion", async (t) => {
  const game = await start(t), { id, ann } = await pair(game);
  await game.do("match", id, (match) => {
    match.alarm();
    match.alarmAt += 3_600_000;
  });
  await game.crash();
  await game.do("match", id, (match) => match.alarmAt = Date.now());
  await until(ann, ({ status }) => status === "closed");
  assert.deepEqual([ann.error.code, ann.state.result], ["deleted", "bob wins on time"]);
  await assert.rejects(enter(game, "ann", id), { code: "not-found" }); // as after a reload
  assert.deepEqual(await listed(game), []);
});

test("a room that the page cannot open is no match, and there is one lobby", async (t) => {
  const game = await start(t);
  await assert.rejects(game.app.join("chess", "ann"), { code: 4000, message: /chess/ });
  await assert.rejects(game.as("ann").lobby("2").joined, { code: "only-one-lobby" });
});

test("a user who asks for many seats at once gets one, and made-up addresses leave no trace in the lobby", async (t) => {
  const game = await start(t), ids = [];
  for (const user of ["bob", "eve"]) {
    const id = await find(game, user), match = await enter(game, user, id);
    await match.close(); // so that the next user gets a match of her own
    await game.awaitPosts();
    ids.push(id);
  }
  await assert.rejects(game.as("ann").match(MADE_UP).create({ user: "ann", name: "ann" }), { code: "unknown-call" });
  await Promise.allSettled([MADE_UP, "__proto__", ...ids].map((id) => game.as("ann").lobby().sit(id)));
  assert.deepEqual((await listed(game)).map(({ players }) => players.length).sort(), [1, 2]);
});

test("a player may watch another match, and takes a new seat once her own is over", async (t) => {
  const game = await start(t), { id } = await pair(game), other = await find(game, "eve");
  await enter(game, "eve", other);
  const lobby = game.as("ann").lobby(), watcher = await enter(game, "ann", other);
  await assert.rejects(lobby.sit(other), { code: "no-seat" });
  assert.equal(watcher.state.seat, -1);
  assert.deepEqual((await listed(game)).map(({ players }) => players.length), [2, 1]);
  await runOut(game, id);
  await game.awaitPosts();
  await lobby.sit(other);
  await game.awaitPosts();
  assert.equal(watcher.state.seat, 1);
});

test("the last move and the winning line are marked", () => {
  const game = { ...newGame(), players: [{ name: "ann" }, { name: "bob" }] };
  for (const x of [0, 1, 1, 2, 3, 2, 3, 3, 3, 6]) play(game, x);
  assert.deepEqual([game.lastCell, game.winningCells], [cell(6, 0), undefined]);
  assert.equal(play(game, 2), "ann wins");
  assert.deepEqual(new Set(game.winningCells), new Set([0, 1, 2, 3].map((n) => cell(n, n))));
});

test("a repeated, malformed or untimely move changes nothing", async (t) => {
  const game = await start(t), { id, ann, bob } = await pair(game), eve = await enter(game, "eve", id);
  await ann.drop({ column: 3, moves: 0 });
  await bob.drop({ column: 3, moves: 1 });
  for (const [player, move, code] of [
    [ann, { column: 3, moves: 0 }, "not-your-turn"],
    [bob, { column: 3, moves: 2 }, "not-your-turn"],
    [eve, { column: 3, moves: 2 }, "not-your-turn"],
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
    lobby: rooms.lobby,
    get match() { // the kit reads this when one backend has died, and the next has not started
      const now = Date.now, outage = deadline + 1 - now();
      t.mock.method(Date, "now", () => now() + outage);
      move ??= ann.drop({ column: 3, moves: 0 });
      return rooms.match;
    },
  });
  await move;
  assert.deepEqual([bob.state.moves, bob.state.result], [1, undefined]);
  assert.equal(await runOut(game, id), "ann wins on time");
});

test("no time runs out while all pages are outdated, but one page cannot stop the clock", async (t) => {
  const game = await start(t), { id } = await pair(game);
  const setVersions = (...versions) => game.app.do(`match:${id}`, (room) => room.sessions.forEach(({ info }, i) => info.version = String(versions[i])));
  await setVersions(VERSION - 1, VERSION - 1);
  assert.equal(await runOut(game, id), undefined);
  await setVersions(VERSION - 1, VERSION);
  assert.equal(await runOut(game, id), "bob wins on time");
});

for (const [kind, id] of [["match", MADE_UP], ["lobby", ""]]) test(`a ${kind} of a later version stays in the store as it is`, async (t) => {
  class Later extends Room {
    version = VERSION + 1;
  }
  const later = { [kind]: Later }, game = await startGame(t, later, { timeout: 20_000, allowFailures: true });
  await game.do(kind, id, (room) => room.state = { unknown: true });
  await game.crash(rooms);
  await assert.rejects(game.app.join(id ? `${kind}:${id}` : kind, "ann"), { code: 1011 });
  await game.crash(later);
  assert.deepEqual(await game.do(kind, id, ({ state }) => state), { unknown: true });
});
