// Runs in a starter's folder, for the orders of events that two windows cannot force.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startApp } from "@trunkline/backend/testing";
import { VERSION, cell, newGame, play } from "./server/game.ts";
import { handlers } from "./server/rooms.ts";

const OPTIONS = { messages: "json", timeout: 20_000 }, SAVED_MATCH = "match:0000000001";
const start = (t) => startApp(t, handlers, OPTIONS);
const both = (kind) => ({ kinds: { lobby: kind, match: kind } });
const listed = (app) => app.awaitPosts().then(() => app.do("lobby", ({ data }) => structuredClone(data.matches)));

/** Sends a user's wish to the lobby, and returns her connection. */
async function ask(app, user, wish) {
  const lobby = await app.join("lobby", user);
  await lobby.send(wish);
  return lobby;
}

const find = async (app, user) => (await (await ask(app, user, "find")).next(({ found }) => found)).found;

/** Lets two users find a match, and returns when it has both. */
async function pair(app, ...users) {
  const id = await find(app, users[0]), first = await app.join(id, users[0]);
  await ask(app, users[1], id);
  const second = await app.join(id, users[1]);
  await second.next(({ seat }) => seat === 1);
  return { id, first, second };
}

/** Lets the deadline and the overtime pass, with the given time since the room's last check. Returns the result of the match. */
async function runOut(app, id, sinceCheck) {
  return app.do(id, (room) => {
    room.data.game.deadline = room.data.overtimeEnds = Date.now() - 1;
    room.data.checkedAt = Date.now() - sinceCheck;
    handlers.kinds.match.alarm(room); // in the same turn, so that a slow machine cannot look like an outage
    return room.data.game.result;
  });
}

test("the lobby pairs players who click at once, and a second click leads to the same seat", async (t) => {
  const app = await start(t);
  const ids = await Promise.all(["ann", "bob", "eve"].map((user) => find(app, user)));
  assert.deepEqual((await listed(app)).map(({ players }) => players.length), [2, 1]);
  assert.deepEqual([await find(app, "ann"), await find(app, "bob"), await find(app, "eve")], ids);
});

test("of those who follow one invitation, one gets the seat", async (t) => {
  const app = await start(t), id = await find(app, "ann"), ann = await app.join(id, "ann");
  await Promise.all(["bob", "eve", "joe"].map((user) => ask(app, user, id)));
  const users = ({ players }) => players.map(({ user }) => user), seated = users(await ann.next(({ players }) => players.length > 1));
  assert.equal(seated.length, 2);
  assert.deepEqual((await listed(app)).map(users), [seated]);
});

test("a player who never arrives is nobody's opponent, and her match is abandoned", async (t) => {
  const app = await start(t), lobby = await app.join("lobby", "bob"), id = await find(app, "ann");
  await lobby.next(({ matches }) => matches[0]?.players[0].online === false);
  const next = await find(app, "bob");
  assert.notEqual(next, id);
  assert.equal(await runOut(app, id, 0), "Abandoned");
  await lobby.next(({ matches }) => matches.length === 1 && matches[0].id === next);
});

test("a finished match leaves the list through a crash and its deletion", async (t) => {
  const app = await start(t), { id, first } = await pair(app, "ann", "bob"), lobby = await app.join("lobby", "eve");
  await runOut(app, id, 0);
  await app.do(id, ({ data }) => data.game.deadline += 3_600_000);
  await app.crash();
  await app.do(id, (room) => room.setAlarm(room.data.game.deadline = Date.now()));
  assert.equal((await first.closed()).code, 4000);
  await lobby.next(({ matches }) => matches.length === 0);
  await app.join(id, "ann"); // as after a reload
  assert.deepEqual(await listed(app), []);
});

test("a room that the page cannot open is no match, and there is one lobby", async (t) => {
  const app = await start(t);
  await assert.rejects(app.join("chess", "ann"), { code: 4000, message: /chess/ });
  await assert.rejects(app.join("lobby:2", "ann"), /only one lobby/);
});

test("a user who asks for many seats at once gets one, and made-up addresses leave no trace in the lobby", async (t) => {
  const app = await start(t), ids = [];
  for (const user of ["bob", "eve"]) {
    const id = await find(app, user), player = await app.join(id, user);
    await player.next(({ seat }) => seat === 0);
    await player.leave(); // so that the next user gets a match of her own
    await app.awaitPosts();
    ids.push(id);
  }
  assert.equal((await (await app.join(SAVED_MATCH, "ann")).next()).seat, -1);
  await Promise.all([SAVED_MATCH, "__proto__", ...ids].map((id) => ask(app, "ann", id)));
  assert.deepEqual((await listed(app)).map(({ players }) => players.length).sort(), [1, 2]);
});

test("a player may watch another match, and takes a new seat once her own is over", async (t) => {
  const app = await start(t), { id } = await pair(app, "ann", "bob"), other = await find(app, "eve");
  await app.join(other, "eve");
  const lobby = await ask(app, "ann", other), watcher = await app.join(other, "ann");
  assert.equal((await watcher.next()).seat, -1);
  assert.deepEqual((await listed(app)).map(({ players }) => players.length), [2, 1]);
  await runOut(app, id, 0);
  await lobby.next(({ matches }) => matches.length === 1);
  await lobby.send(other);
  await watcher.next(({ seat }) => seat === 1);
});

test("the last move and the winning line are marked", () => {
  const game = { ...newGame(), players: [{ name: "ann" }, { name: "bob" }] };
  for (const x of [0, 1, 1, 2, 3, 2, 3, 3, 3, 6]) play(game, game.turn, x);
  assert.deepEqual([game.lastCell, game.winningCells], [cell(6, 0), undefined]);
  play(game, 0, 2);
  assert.deepEqual(new Set(game.winningCells), new Set([0, 1, 2, 3].map((n) => cell(n, n))));
});

test("a repeated or malformed move changes nothing", async (t) => {
  const app = await start(t), { id, first, second } = await pair(app, "ann", "bob");
  await first.send("3 0");
  await second.send("3 1");
  for (const move of ["3 0", "7 2", "1.5 2", "length 2", "3 x", "{"]) await first.send(move);
  assert.deepEqual(await app.do(id, ({ data }) => data.game.columns.flat()), [0, 1]);
});

test("only an overtime without an outage ends a match", async (t) => {
  const app = await start(t), { id } = await pair(app, "ann", "bob");
  assert.equal(await runOut(app, id, 70_000), undefined);
  await app.do(id, ({ data }) => data.overtimeEnds = Date.now() + 3_600_000);
  await app.crash();
  await app.fireAlarm(id);
  assert.ok(await app.do(id, ({ data }) => !data.game.result && data.overtimeEnds > Date.now() + 10_000));
  assert.equal(await runOut(app, id, 0), "bob wins on time");
});

test("the overtime does not run out while all pages are outdated, but one page cannot stop it", async (t) => {
  const app = await start(t), { id } = await pair(app, "ann", "bob");
  const setVersions = (...versions) => app.do(id, (room) => room.sessions.forEach(({ info }, i) => info.version = String(versions[i])));
  await setVersions(VERSION - 1, VERSION - 1);
  assert.equal(await runOut(app, id, 0), undefined);
  await setVersions(VERSION - 1, VERSION);
  assert.equal(await runOut(app, id, 0), "bob wins on time");
});

test("a match and a lobby that were saved without a version go on", async (t) => {
  const players = ["ann", "bob"].map((user) => ({ user, name: user }));
  const stored = {
    [SAVED_MATCH]: { players, columns: [[0], [1], [0], [], [], [], []], turn: 1, deadline: Date.now() + 30_000 },
    lobby: { [SAVED_MATCH]: { id: SAVED_MATCH, players } },
  };
  const backends = [both({ save: (room) => JSON.stringify(stored[room.name]) }), handlers];
  const app = await startApp(t, () => backends.shift(), OPTIONS);
  for (const id of Object.keys(stored)) await app.do(id, () => {});
  await app.crash();
  assert.equal(await find(app, "bob"), SAVED_MATCH);
  const player = await app.join(SAVED_MATCH, "bob");
  await player.send("1 3");
  assert.deepEqual((await player.next(({ moves }) => moves === 4)).columns.slice(0, 3), [[0], [1, 1], [0]]);
});

for (const id of [SAVED_MATCH, "lobby"]) test(`the room ${id} of a later version stays in the store as it is`, async (t) => {
  const later = JSON.stringify({ version: VERSION + 1, unknown: true });
  const backends = [both({ save: () => later }), handlers, both({ load: (room) => room.data = String(room.saved), save: (room) => room.data })];
  const app = await startApp(t, () => backends.shift(), { ...OPTIONS, allowFailures: true });
  await app.do(id, () => {});
  await app.crash();
  await assert.rejects(app.join(id, "ann"), { code: 1011 });
  await app.crash();
  assert.equal(await app.do(id, (room) => room.data), later);
});
