// Seats and quick match, on a real node.

import assert from "node:assert/strict";
import { createHash, randomUUID } from "node:crypto";
import { test } from "node:test";
import WebSocket from "ws";
import { memoryBucket } from "../../backend/testing/backend.js";
import { connect } from "../../rooms/page/play.js";
import { Room, call, handlersOf, refuse, seats } from "../../rooms/server/rooms.js";
import { until } from "../node.js";
import { delay } from "../stores.js";
import { idOf, start } from "../typed.js";

class Table extends Room {
  seats = seats(3);
  state = { mode: this.seats.key };
  join() { if (this.user === "banned" || this.user === `not ${this.id}` || this.seats.key === "unknown") return refuse("banned"); }
  view() { return { online: this.online, mode: this.state.mode, isOpen: this.seats.isOpen }; }
  lock = call(() => this.seats.close());
  unlock = call(() => this.seats.open());
  end = call(() => this.delete());
  fail = call(() => (this.seats.close(), refuse("no")));
}

async function open(t, options) {
  const game = await start(t, { table: Table }, options), match = (user, key, region) => game.as(user, { region }).table.match(key);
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

test("a client that cancels while its socket opens never joins the room", async (t) => {
  const joined = [], controller = new AbortController();
  class Watched extends Table {
    join() { joined.push(this.user); }
  }
  let sockets = 0;
  class Cancelling extends WebSocket {
    constructor(...args) {
      super(...args);
      if (++sockets === 2) queueMicrotask(() => controller.abort());
    }
  }
  const game = await start(t, { table: Watched }), { url, secret } = game.app.access;
  const client = await connect({ nodes: url, app: createHash("sha256").update(secret).digest("hex"), nickname: "quitter", WebSocket: Cancelling });
  await assert.rejects(client.table.match({ signal: controller.signal }), { name: "AbortError" });
  await client.close();
  await game.as("ann").table.match();
  assert.deepEqual(joined, ["ann"]);
});

test("a waiting player whose connection goes silent gets no opponent, while an idle one does", async (t) => {
  class Muted extends WebSocket {
    static isMuted = false;
    send(...args) { if (!Muted.isMuted) super.send(...args); }
    close() { if (!Muted.isMuted) super.close(); }
  }
  const { game, match } = await open(t), { url, secret } = game.app.access, idle = await match("idle", "other");
  t.mock.method(console, "warn", () => {});
  const client = await connect({ nodes: url, app: createHash("sha256").update(secret).digest("hex"), nickname: "ghost", WebSocket: Muted });
  t.after(() => (Muted.isMuted = false, client.close()));
  const { id } = await client.table.match(), offerFor = (user, key) => game.as(user)["table-match"](key).joined;
  await delay(3000); // the join's own traffic is over
  Muted.isMuted = true;

  await until(() => game.app.do(`table:${id}`, (room) => !room.sessions[0]?.connected), 20_000);
  await game.awaitPosts();
  assert.deepEqual([await offerFor("bob") === id, await offerFor("cat", "other")], [false, idle.id]);
});

test("an outdated client reserves no seat, and does not hinder its user's other tab", async (t) => {
  const { game, match } = await open(t);
  await assert.rejects(game.as("early", { version: 2 }).table.match(), { code: "outdated" });
  await assert.rejects(game.as("c", { version: 2 })["table-match"]().joined, { code: "outdated" });
  const rooms = [await match("a"), await match("b"), await match("c")];
  assert.deepEqual(rooms[2].state.online, ["a", "b", "c"]);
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

/** A bucket in memory that lists its writes. */
function watchedBucket() {
  const bucket = memoryBucket(), writes = [];
  const create = (folder, name, data) => (writes.push({ folder, size: data.length }), bucket.create(folder, name, data));
  return { ...bucket, create, writes };
}

test("a refused key and a mistyped link store nothing", async (t) => {
  const store = watchedBucket(), { game, match } = await open(t, { store }), { id } = await match("a");
  await game.awaitPosts();
  const known = new Set(store.writes.map(({ folder }) => folder));

  await assert.rejects(match("b", "unknown"), { code: "banned" });
  await assert.rejects(game.as("b").table.invite("unknown"), { code: "banned" });
  for (const typo of ["m-0123456789ab", "i-0123456789ab", id.slice(0, -2), `${id}.`, `${id.slice(0, -1)}x`, `${id}-teams`]) {
    await assert.rejects(game.as("b").table(typo).joined, { code: "not-found" }, typo);
  }
  await game.crash();
  assert.deepEqual(store.writes.filter(({ folder }) => !known.has(folder)), []);
});

// An ID from `match` or `invite` never opens a second room.
test("the link of a finished room is refused, while IDs that the game chooses still create rooms", async (t) => {
  const { game, match } = await open(t);
  for (const room of [await match("a"), await game.as("a").table.invite()]) {
    await room.end();
    await until(async () => !await game.stored(`table:${room.id}`));
    for (const user of ["a", "b"]) await assert.rejects(game.as(user).table(room.id).joined, { code: "not-found" });
    await game.crash();
    await assert.rejects(game.as("a").table(room.id).joined, { code: "not-found" });
    assert.equal(await game.stored(`table:${room.id}`), undefined);
  }
  for (const id of ["m-1", "i-am-here", "m-tournament12", `m-${randomUUID()}`, randomUUID()]) await game.as("a").table(id).joined;
});

test("an invite opens a private room with its key, which friends can join after its host has left", async (t) => {
  const { game, match, leave } = await open(t), room = await game.as("a").table.invite("teams");
  assert.match(room.id, /^i-[0-9a-f]{12}-teams$/);
  assert.deepEqual((await match("stranger", "teams")).state.online, ["stranger"]);
  await leave(room);
  await game.crash();
  assert.deepEqual(await game.as("b").table(room.id).joined, { online: ["b"], mode: "teams", isOpen: true });
});

test("a party lands in one room, which knows its members from the first join on, and after a crash", async (t) => {
  class Teams extends Room {
    seats = seats(4);
    state = { seen: {} };
    join() { this.state.seen[this.user] = this.seats.partyOf(this.user).join(); }
    view() { return this.state.seen; }
    party = call(() => this.seats.partyOf(this.user));
  }
  const game = await start(t, { teams: Teams }), queue = (...party) => Promise.all(party.map((user) => game.as(user).teams.match({ party })));
  const [ann] = await queue("ann", "bob"), [cat] = await queue("cat"), [dan] = await queue("dan", "eve"), [fay] = await queue("fay", "gus");
  assert.deepEqual([ann.state, dan.state], [{ ann: "ann,bob", bob: "ann,bob", cat: "cat" }, { dan: "dan,eve", eve: "dan,eve", fay: "fay,gus", gus: "fay,gus" }]);
  assert.deepEqual([cat.id, fay.id], [ann.id, dan.id]);

  await game.crash();
  assert.deepEqual(await fay.party(), ["fay", "gus"]);
  await assert.rejects(game.as("a").teams.match({ party: ["b", "c", "d", "e"] }), { code: "party-too-large" });
});

test("create seats the users that it names, and nobody else", async (t) => {
  class Rated extends Room {
    seats = seats(2);
    create(players) { this.seats.close(players); }
    view() { return this.online; }
  }
  const game = await start(t, { rated: Rated }, { allowFailures: true });
  await game.server.rated("1").create(["ann", "bob"]);
  await game.crash();
  await assert.rejects(game.as("cat").rated("1").joined, { code: "closed" });
  assert.deepEqual([await game.as("ann").rated("1").joined, await game.as("bob").rated("1").joined], [["ann"], ["ann", "bob"]]);
  await assert.rejects(game.server.rated("2").create(["ann", "bob", "cat"]), /cannot seat 3 users/);
});

test("past matches add nothing to the matchmaker's commits", async (t) => {
  const store = watchedBucket(), { game, match } = await open(t, { store }), matchmaker = idOf(game.app.access.secret, "table-match");
  async function largestWrite(user) {
    const from = store.writes.length;
    await (await match(user)).end();
    await game.awaitPosts();
    return Math.max(...store.writes.slice(from).filter(({ folder }) => folder.includes(matchmaker)).map(({ size }) => size));
  }
  const sizes = [];
  for (let i = 10; i < 40; i++) sizes.push(await largestWrite(`user${i}`));
  assert.ok(sizes[0] > 0 && sizes.at(-1) < 1.5 * sizes[0], sizes.join());
});

test("a mistake with seats is reported when the backend starts", () => {
  assert.throws(() => seats(0), /invalid number of seats/);
  assert.throws(() => seats(2, { otherRegionsAfter: 60_000 }), /invalid otherRegionsAfter/);
  assert.throws(() => handlersOf({ table: class extends Table { more = seats(1); } }), /several fields with seats/);
  assert.throws(() => handlersOf({ ["t".repeat(27)]: Table }), /too long for quick match/);
  assert.throws(() => handlersOf({ "table": Table, "table-match": {} }), /needs the kind table-match/);
});
