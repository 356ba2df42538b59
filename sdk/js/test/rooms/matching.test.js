// Seats and quick match, on a real node.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import WebSocket from "ws";
import { connect } from "../../rooms/page/play.js";
import { Room, call, handlersOf, refuse, seats } from "../../rooms/server/rooms.js";
import { start } from "../typed.js";

class Table extends Room {
  seats = seats(3);
  state = { mode: this.seats.key };
  join() { if (this.user === "banned" || this.user === `not ${this.id}`) return refuse("banned"); }
  view() { return { online: this.online, mode: this.state.mode, isOpen: this.seats.isOpen }; }
  lock = call(() => this.seats.close());
  unlock = call(() => this.seats.open());
  fail = call(() => (this.seats.close(), refuse("no")));
}

async function open(t) {
  const game = await start(t, { table: Table }), match = (user, key, region) => game.as(user, { region }).table.match(key);
  const leave = async (room) => (await room.close(), game.do("table", room.id, () => {}), game.awaitPosts());
  return { game, match, leave };
}

test("match picks the fullest open room of the player's region and key", async (t) => {
  const { game, match, leave } = await open(t), rooms = {};
  for (const user of ["a", "b", "c", "d"]) rooms[user] = await match(user);
  assert.deepEqual([rooms.a.state.online, rooms.d.state.online], [["a", "b", "c"], ["d"]]);

  await leave(rooms.b);
  const [fullest, own, far, teams] = [await match("e"), await match("d"), await match("f", "", "syd"), await match("g", "teams")];
  assert.deepEqual([fullest.id, own.id, far.state.online, teams.state], [rooms.a.id, rooms.d.id, ["f"], { online: ["g"], mode: "teams", isOpen: true }]);
  assert.deepEqual([(await match("h", "", "syd")).id, game.posts], [far.id, []]);
  await assert.rejects(match("i", "no spaces"), /invalid key/);
  await assert.rejects(match("banned"), { code: "banned" });
});

test("a player whom one room refuses gets another", async (t) => {
  const { match } = await open(t), { id } = await match("a");
  assert.deepEqual((await match(`not ${id}`)).state.online, [`not ${id}`]);
});

test("a player gets another room if one is broken, and an error if all are", async (t) => {
  let isBroken = () => false;
  class Fragile extends Table {
    join() { if (isBroken(this.id)) throw new Error("a bug"); }
  }
  const game = await start(t, { table: Fragile }, { allowFailures: true }), { id } = await game.as("a").table.match();
  isBroken = (room) => room === id;
  assert.deepEqual((await game.as("b").table.match()).state.online, ["b"]); // the test kit closes such a session, and a real client waits
  isBroken = () => true;
  t.mock.method(console, "warn", () => {});
  const { url, secret } = game.app.access, client = await connect({ nodes: url, app: createHash("sha256").update(secret).digest("hex"), nickname: "c", WebSocket });
  t.after(() => client.close());
  await assert.rejects(client.table.match(), /join-failed/);
});

test("an outdated client reserves no seat, and does not hinder its user's other tab", async (t) => {
  const { game, match } = await open(t);
  await assert.rejects(game.as("early", { version: 2 }).table.match(), { code: "outdated" });
  await assert.rejects(game.as("c", { version: 2 })["table-match"]().joined, { code: "outdated" });
  const rooms = [await match("a"), await match("b"), await match("c")];
  assert.deepEqual(rooms[2].state.online, ["a", "b", "c"]);
});

test("reservations do not keep a room listed that never reports", async (t) => {
  const { game } = await open(t), now = Date.now, ids = [];
  let elapsed = 0;
  t.mock.method(Date, "now", () => now() + elapsed);
  for (; elapsed <= 12_000; elapsed += 6000) ids.push(await game.as(`user${elapsed}`)["table-match"]().joined);
  assert.deepEqual(ids.map((id) => id === ids[0]), [true, true, false]);
});

test("friends join by ID up to the limit, and a room with its own name stays private", async (t) => {
  const { game, match } = await open(t), { id } = await match("a");
  await Promise.all(["b", "c"].map((user) => game.as(user).table(id).joined));
  await assert.rejects(game.as("d").table(id).joined, { code: "full" });
  await game.as("a").table(id).joined; // a second tab

  await game.as("e").table("friends").joined;
  await game.awaitPosts();
  assert.deepEqual((await match("f")).state.online, ["f"]);
});

test("a closed room admits only its players, also after a crash, and older releases reject it", async (t) => {
  const { game, match, leave } = await open(t), [ann, bob] = [await match("ann"), await match("bob")], format = async () => (await game.stored(`table:${ann.id}`)).typedRoom;
  await assert.rejects(ann.fail());
  assert.deepEqual([ann.state.isOpen, await format()], [true, 1]);
  await ann.lock();
  await leave(bob);
  await game.crash();
  assert.deepEqual([ann.state.isOpen, await format()], [false, 3]);
  await assert.rejects(game.as("cat").table(ann.id).joined, { code: "closed" });
  assert.deepEqual([(await match("dan")).state.online, (await game.as("bob").table(ann.id).joined).online], [["dan"], ["ann", "bob"]]);

  await ann.unlock();
  await game.awaitPosts();
  assert.deepEqual([(await match("eve")).id, await format()], [ann.id, 1]);
});

test("a reservation holds a seat until it expires, and a player whose seat was taken gets another", async (t) => {
  const { game, match } = await open(t), reserve = (user) => game.as(user)["table-match"]().joined, { id } = await match("a");
  assert.deepEqual([await reserve("b"), await reserve("c"), await reserve("d") === id], [id, id, false]);

  const now = Date.now;
  t.mock.method(Date, "now", () => now() + 11_000);
  const late = game.as("e");
  assert.equal(await late["table-match"]().joined, id);
  await Promise.all(["f", "g"].map((user) => game.as(user).table(id).joined));
  assert.deepEqual((await late.table.match()).state.online, ["e"]);
});

// Quick match seats every player and overfills no room, even if the backend crashes meanwhile.
test("players who arrive together around a crash are all seated", async (t) => {
  const { game, match } = await open(t), arrive = (from) => Array.from({ length: 30 }, (_, i) => match(`user${from + i}`));
  const early = arrive(0);
  await Promise.race(early);
  const crashed = game.crash(), rooms = await Promise.all([...early, ...arrive(30)]);
  await crashed;
  const sizes = Object.values(rooms.reduce((all, room) => ((all[room.id] ??= []).push(room), all), {}));
  assert.ok(sizes.every(({ length }) => length <= 3) && rooms.every(({ status }) => status === "connected"));
  assert.ok(sizes.length <= 25, `${sizes.length} rooms`);
});

test("a mistake with seats is reported when the backend starts", () => {
  assert.throws(() => seats(0), /invalid number of seats/);
  assert.throws(() => handlersOf({ table: class extends Table { create() {} } }), /both seats and create/);
  assert.throws(() => handlersOf({ table: class extends Table { more = seats(1); } }), /several fields with seats/);
  assert.throws(() => handlersOf({ ["t".repeat(27)]: Table }), /too long for quick match/);
  assert.throws(() => handlersOf({ "table": Table, "table-match": {} }), /needs the kind table-match/);
});
