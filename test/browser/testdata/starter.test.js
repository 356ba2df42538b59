// Runs in a starter's folder, for the orders of events that two windows cannot force.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startApp } from "@trunkline/backend/testing";
import { VERSION } from "./server/game.ts";
import { find, record } from "./server/lobby.ts";
import { handlers } from "./server/rooms.ts";

const [ann, bob, eve] = ["ann", "bob", "eve"].map((user) => ({ user, name: user, online: true }));
const MATCH = "m0000000001";

/** Starts the game's rooms. Those in `stored` are saved with that text until the first crash, as by another version of the game. */
function start(t, stored = {}) {
  let backends = 0;
  return startApp(t, ({ url, secret }) => {
    Object.assign(process.env, { NODE_URL: url, APP_SECRET: secret });
    return backends++ > 0 ? handlers : { ...handlers, save: (room) => stored[room.id] ?? handlers.save(room) };
  }, { messages: "json" });
}

/** Lets the deadline and the overtime pass, with the given time since the room's last check. Returns the result of the match. */
async function runOut(app, sinceCheck) {
  await app.do(MATCH, ({ data }) => {
    data.game.deadline = data.overtimeEnds = Date.now() - 1;
    data.checkedAt = Date.now() - sinceCheck;
  });
  await app.fireAlarm(MATCH);
  return app.do(MATCH, ({ data }) => data.game.result);
}

test("the lobby pairs players, and a late report cannot bring a finished match back", () => {
  const matches = {}, id = find(matches, ann);
  assert.equal(find(matches, bob), id);
  assert.notEqual(find(matches, eve), id);
  record(matches, { id, players: [], epoch: "10", count: 2 });
  record(matches, { id, players: [ann, bob], epoch: "10", count: 1 });
  record(matches, { id, players: [ann], epoch: "9", count: 3 });
  assert.deepEqual(matches[id].players, []);
});

test("a second click leads to the seat that is held for the player", () => {
  const matches = {}, id = find(matches, ann);
  assert.deepEqual([find(matches, bob), find(matches, bob)], [id, id]);
  assert.notEqual(find(matches, eve), id);
});

test("a room that the page cannot open is no match", async (t) => {
  const app = await start(t);
  await assert.rejects(app.join("chess", "ann"), /no such match/i);
});

test("a user who opens many addresses at once gets one seat, and the others leave no trace in the lobby", async (t) => {
  const app = await start(t), ids = [1, 2, 3, 4, 5].map((n) => `m000000000${n}`);
  const joins = await Promise.allSettled(ids.map((id) => app.join(id, "ann")));
  assert.deepEqual(joins.map(({ reason }) => reason?.code).sort(), [4101, 4101, 4101, 4101, undefined]); // not final, so a page retries
  for (const id of ids) await app.fireAlarm(id);
  assert.equal(await app.do("lobby", ({ data }) => Object.keys(data.matches).length), 1);
});

test("a player may watch another match, and takes a new seat once her own is over", async (t) => {
  const app = await start(t), lobby = await app.join("lobby", "ann");
  for (const user of ["ann", "bob"]) await app.join(MATCH, user);
  for (const user of ["eve", "joe"]) await app.join("m0000000002", user);
  assert.equal((await (await app.join("m0000000002", "ann")).next()).seat, -1);
  await lobby.next(({ matches }) => matches.length === 2);
  await runOut(app, 0);
  await lobby.next(({ matches }) => matches.length === 1);
  assert.equal((await (await app.join("m0000000003", "ann")).next()).seat, 0);
});

test("a repeated or malformed move changes nothing", async (t) => {
  const app = await start(t), first = await app.join(MATCH, "ann"), second = await app.join(MATCH, "bob");
  await first.send("3 0");
  await second.send("3 1");
  for (const move of ["3 0", "7 2", "1.5 2", "length 2", "3 x", "{"]) await first.send(move);
  assert.deepEqual(await app.do(MATCH, ({ data }) => data.game.columns.flat()), [0, 1]);
});

test("only an overtime without an outage ends a match", async (t) => {
  const app = await start(t);
  for (const user of ["ann", "bob"]) await app.join(MATCH, user);
  assert.equal(await runOut(app, 70_000), undefined);
  await app.do(MATCH, ({ data }) => data.overtimeEnds = Date.now() + 3_600_000);
  await app.crash();
  await app.fireAlarm(MATCH);
  assert.ok(await app.do(MATCH, ({ data }) => !data.game.result && data.overtimeEnds > Date.now() + 10_000));
  assert.equal(await runOut(app, 0), "bob wins on time");
});

test("the overtime does not run out while all pages are outdated, but one page cannot stop it", async (t) => {
  const app = await start(t);
  for (const user of ["ann", "bob"]) await app.join(MATCH, user);
  const setVersions = (...versions) => app.do(MATCH, (room) => room.sessions.forEach(({ info }, i) => info.version = String(versions[i])));
  await setVersions(VERSION - 1, VERSION - 1);
  assert.equal(await runOut(app, 0), undefined);
  await setVersions(VERSION - 1, VERSION);
  assert.equal(await runOut(app, 0), "bob wins on time");
});

test("a match and a lobby that were saved without a version go on", async (t) => {
  const players = [ann, bob].map(({ user, name }) => ({ user, name }));
  const stored = {
    [MATCH]: JSON.stringify({ players, columns: [[0], [1], [0], [], [], [], []], turn: 1, deadline: Date.now() + 30_000 }),
    lobby: JSON.stringify({ [MATCH]: { id: MATCH, players: [ann, bob], epoch: "1", count: 1 } }),
  };
  const app = await start(t, stored);
  for (const id of Object.keys(stored)) await app.do(id, () => {});
  await app.crash();
  const lobby = await app.join("lobby", "bob");
  await lobby.send("find");
  assert.equal((await lobby.next(({ found }) => found)).found, MATCH);
  const player = await app.join(MATCH, "bob");
  await player.send("1 3");
  assert.deepEqual((await player.next(({ moves }) => moves === 4)).columns.slice(0, 3), [[0], [1, 1], [0]]);
});

for (const id of [MATCH, "lobby"]) test(`the room ${id} of a later version stays in the store as it is`, async (t) => {
  const later = JSON.stringify({ version: VERSION + 1, unknown: true });
  const backends = [{ save: () => later }, handlers, { load: (room) => room.data = String(room.saved), save: (room) => room.data }];
  const app = await startApp(t, () => backends.shift(), { allowFailures: true });
  await app.do(id, () => {});
  await app.crash();
  await assert.rejects(app.join(id, "ann"), { code: 1011 });
  await app.crash();
  assert.equal(await app.do(id, (room) => room.data), later);
});
