// How searches end when players cancel, vanish or wait, in fake time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Room, call, refuse, seats } from "../../rooms/server/rooms.js";
import { until } from "../clock.js";
import { Cluster } from "../matchmaking.js";
import { pass } from "../realtime.js";

/** A game that starts when all seats are taken. */
const tableFor = (count, options) => class Table extends Room {
  seats = seats(count, options);
  state = { players: [] };
  join() {
    if (this.user === "novice") return refuse("level-too-low");
    if (!this.seats.isOpen || this.online.length < count) return;
    this.state.players = [...this.online].sort();
    this.seats.close();
  }
  view() { return this.state.players; }
  hang = call(() => new Promise(() => {}));
  end = call(() => this.delete());
};

function open(t, count = 2, options = {}) {
  const cluster = new Cluster({ table: tableFor(count, options) });
  t.after(() => assert.deepEqual(cluster.errors, []));

  /** Starts a search, whose `room` or `error` is set when it ends. */
  function search(user, { region, onDial, page = cluster.open(user, { region, onDial }), ...options } = {}) {
    const player = { page };
    page.game.table.match(options).then((room) => player.room = room, (error) => player.error = error);
    return player;
  }
  async function seat(user, options) {
    const player = search(user, options);
    await until(() => player.room);
    return player;
  }
  return { cluster, search, seat, listed: () => cluster.load("table-match").data.directory.save().map(({ id }) => id) };
}

const playersOf = (...searches) => searches.map(({ room }) => room?.state.join());

for (const [how, quit] of Object.entries({ cancels: (_, controller) => controller.abort(), closes: (page) => page.game.close(), vanishes: (page) => page.vanish(20_000) })) {
  test(`a player who ${how} on the way to a room does not keep two others apart`, async (t) => {
    const { search, seat } = open(t), ann = await seat("ann"), controller = new AbortController();
    let isOnTheWay = false;
    const cat = search("cat", { signal: controller.signal, onDial: (name) => isOnTheWay = name !== "table-match" });
    await until(() => isOnTheWay);
    quit(cat.page, controller);
    const bob = search("bob");
    await pass(3000);
    assert.deepEqual(playersOf(ann, bob), ["ann,bob", "ann,bob"]);
  });
}

test("a player whom the game refuses does not keep two others apart", async (t) => {
  const { search, seat } = open(t), ann = await seat("ann"), novice = search("novice"), bob = search("bob");
  await pass(3000);
  assert.deepEqual([novice.error.code, playersOf(ann, bob)], ["level-too-low", ["ann,bob", "ann,bob"]]);
});

for (const [how, questionFor] of Object.entries({
  "renews a reservation": () => [],
  "claims to be seated": (room) => [{ room, isSeated: true, patience: 25_000 }],
  "resumes the search of an invented party": (room) => [{ room, party: ["nobody"] }],
})) {
  test(`a user who ${how} and never joins does not keep two others apart`, async (t) => {
    const { cluster, search, seat } = open(t), ann = await seat("ann"), matchmaker = cluster.open("novice").game["table-match"]();
    const timer = setInterval(() => matchmaker.find(questionFor(ann.room.id)), 200);
    t.after(() => clearInterval(timer));
    await pass(1000);
    const bob = search("bob");
    await pass(24_000);
    assert.deepEqual(playersOf(ann, bob), ["ann,bob", "ann,bob"]);
  });
}

test("a user who invents a party does not divide four others between two rooms", async (t) => {
  const { cluster, search, seat } = open(t, 4), ann = await seat("ann"), matchmaker = cluster.open("novice").game["table-match"]();
  const timer = setInterval(() => matchmaker.find([{ room: ann.room.id, party: ["nobody", "no-one"] }]), 200);
  t.after(() => clearInterval(timer));
  const searches = [ann];
  for (const user of ["bob", "cat", "dan"]) {
    searches.push(search(user));
    await pass(3000);
  }
  await pass(3000);
  assert.deepEqual(playersOf(...searches), Array(4).fill("ann,bob,cat,dan"));
});

test("a user cannot hold a room's seats for longer by joining and leaving", async (t) => {
  const { cluster, search, seat } = open(t, 4), ann = await seat("ann"), { game } = cluster.open("eve"), matchmaker = game["table-match"]();
  const timer = setInterval(() => matchmaker.find([{ room: ann.room.id, party: ["nobody", "no-one"] }]), 200);
  t.after(() => clearInterval(timer));
  let bob;
  for (let i = 0; i < 30; i++) {
    if (i === 1) bob = search("bob");
    const room = game.table(ann.room.id);
    await pass(300);
    void room.close();
    await pass(700);
  }
  assert.equal(bob.room.id, ann.room.id);
});

test("a player who has cancelled earlier still gets a reservation in the same room", async (t) => {
  const { cluster, search, seat } = open(t), ann = await seat("ann"), page = cluster.open("bob"), controller = new AbortController();
  search("bob", { signal: controller.signal, onDial: (name) => name !== "table-match" && queueMicrotask(() => controller.abort()) });
  await pass(20_000);
  page.delay = 200;
  const bob = search("bob", { page });
  await pass(1000);
  search("cat");
  await pass(3000);
  assert.deepEqual(playersOf(ann, bob), ["ann,bob", "ann,bob"]);
});

test("no game starts against a player who has lost the connection", async (t) => {
  const { search, seat } = open(t), ann = await seat("ann");
  ann.page.vanish();
  await pass(30); // the room knows, and the matchmaker does not yet
  const bob = search("bob"), cat = search("cat");
  await pass(3000);
  assert.deepEqual(playersOf(bob, cat), ["bob,cat", "bob,cat"]);
});

test("a waiting player keeps the seat through a short outage, and meets whoever has arrived meanwhile", async (t) => {
  const { search, seat } = open(t), ann = await seat("ann");
  ann.page.vanish();
  await pass(1000);
  const bob = search("bob");
  await pass(4000);
  ann.page.reappear();
  await pass(3000);
  assert.deepEqual(playersOf(ann, bob), ["ann,bob", "ann,bob"]);
});

test("a room with a disconnected user admits players, except to its last seat", async (t) => {
  const { search, seat } = open(t, 4), ann = await seat("ann"), ghost = await seat("ghost");
  ghost.page.vanish();
  await pass(500);
  const bob = search("bob");
  await pass(1000);
  const cat = search("cat");
  await pass(3000);
  assert.deepEqual([bob.room.id, cat.room, ann.room.state], [ann.room.id, undefined, []]);

  await pass(8000);
  search("dan");
  await pass(1000);
  assert.deepEqual(playersOf(cat), ["ann,bob,cat,dan"]);
});

test("a search never returns to a closed room, although the last search's session lingers", async (t) => {
  const { cluster, seat } = open(t), lingering = cluster.open("ann").game["table-match"]();
  await until(() => lingering.state);
  await seat("bob");
  const first = await seat("ann");
  await first.room.close();
  await pass(200);
  assert.notEqual((await seat("ann", { page: first.page })).room.id, first.room.id);
});

test("a search skips a stuck room", async (t) => {
  const { search, seat } = open(t, 16), ann = await seat("ann");
  ann.room.hang().catch(() => {});
  await pass(100);
  const bob = search("bob");
  await pass(6000);
  assert.notEqual(bob.room.id, ann.room.id);
});

for (const [fault, cause] of Object.entries({ room: (_, room) => room.hang().catch(() => {}), store: (cluster) => cluster.stallStore(15_000) })) {
  test(`a search that takes the last seat waits for a stalled ${fault}, so that the game does not start without its player`, async (t) => {
    const { cluster, search, seat } = open(t), ann = await seat("ann");
    await pass(1000);
    cause(cluster, ann.room);
    const bob = search("bob");
    await pass(16_000);
    assert.deepEqual(playersOf(ann, bob), ["ann,bob", "ann,bob"]);
    cluster.errors.length = 0; // the call has timed out
  });
}

test("a search gives up even the last seat in time to find another room", async (t) => {
  const { cluster, search, seat } = open(t), ann = await seat("ann");
  void cluster.load(`table:${ann.room.id}`).do(() => new Promise(() => {}));
  const bob = search("bob");
  await pass(22_000);
  assert.notEqual(bob.room.id, ann.room.id);
});

test("a search succeeds although every join is slow", async () => {
  class Slow extends tableFor(2) {
    join() { return new Promise((resolve) => setTimeout(resolve, 7000)); }
  }
  let room;
  new Cluster({ table: Slow }).open("ann").game.table.match().then((found) => room = found);
  await pass(20_000);
  assert.equal(room.status, "connected");
});

test("a search times out if the matchmaker is unreachable, or a friend never searches", async (t) => {
  const { cluster, search } = open(t), page = cluster.open("ann");
  page.vanish();
  const searches = [search("ann", { page }), search("bob", { party: ["bob", "cat"] })];
  await pass(59_000);
  assert.deepEqual(searches.map(({ error }) => error), [undefined, undefined]);
  await pass(1001);
  assert.deepEqual(searches.map(({ error }) => error.name), ["TimeoutError", "TimeoutError"]);
  assert.match(searches[1].error.message, /every member of a party must search/);
  assert.deepEqual([...cluster.store.keys()], []);
});

test("a cancelled search rejects with the signal's reason, and leaves its room", async (t) => {
  const { cluster, search, seat } = open(t), controller = new AbortController();
  await seat("ann", { region: "syd" });
  const bob = search("bob", { signal: controller.signal }), sessions = () => [...cluster.rooms.values()].flatMap((room) => room.sessions.map(({ user }) => user));
  await pass(2000);
  assert.deepEqual(sessions().sort(), ["ann", "bob", "bob"]);
  controller.abort("changed my mind");
  await pass(500);
  assert.deepEqual([bob.error, sessions()], ["changed my mind", ["ann"]]);
});

test("two calls of match share a search, which continues until both are cancelled", async (t) => {
  const { cluster, search } = open(t), page = cluster.open("ann"), controller = new AbortController();
  const [first, second, third] = [search("ann", { page, signal: controller.signal }), search("ann", { page }), search("ann", { page })];
  controller.abort();
  await pass(1000);
  assert.deepEqual([first.error.name, second.room.status, second.room === third.room], ["AbortError", "connected", true]);
});

test("a lone player joins another region after the class's wait, and prefers a neighbor until then", async (t) => {
  const { search, seat } = open(t, 2, { otherRegionsAfter: 4000 }), ann = await seat("ann", { region: "syd" }), bob = search("bob");
  await pass(3000);
  const cat = search("cat");
  await pass(1000);
  const dan = search("dan");
  await pass(3900);
  assert.deepEqual(playersOf(ann, bob, cat, dan), ["", "bob,cat", "bob,cat", undefined]);
  await pass(1100);
  assert.deepEqual(playersOf(ann, dan), ["ann,dan", "ann,dan"]);
});

test("players who start together in two regions meet, unless the class keeps the regions apart", async (t) => {
  for (const [otherRegionsAfter, players] of [[undefined, "ann,bob"], [Infinity, ""]]) {
    const { search } = open(t, 2, { otherRegionsAfter }), searches = [search("ann", { region: "syd" }), search("bob")];
    await pass(11_000);
    assert.deepEqual(playersOf(...searches), [players, players]);
  }
});

test("a full game's players meet, however two regions divide them", async (t) => {
  const users = ["ann", "bob", "cat", "dan"], everyone = users.map(() => users.join());
  for (const inSydney of [1, 2, 3]) {
    for (const gap of [0, 100, 1000, 2500]) {
      const { search } = open(t, 4), searches = [];
      for (const [i, user] of users.entries()) {
        searches.push(search(user, { region: i < inSydney ? "syd" : "fra" }));
        await pass(gap);
      }
      await pass(12_000);
      assert.deepEqual(playersOf(...searches), everyone, `${inSydney} in Sydney, ${gap} ms apart`);
    }
  }
});

test("a player with a slow connection does not end a group's wait for another region", async (t) => {
  const { cluster, search, seat } = open(t, 4), searches = [await seat("ann", { region: "syd" }), search("bob"), search("cat")];
  await pass(2000);
  const page = Object.assign(cluster.open("dan"), { delay: 250 });
  searches.push(search("dan", { page }));
  await pass(12_000);
  assert.deepEqual(playersOf(...searches), Array(4).fill("ann,bob,cat,dan"));
});

test("a party and a stranger move to another region together", async (t) => {
  const { search, seat } = open(t, 4), party = ["bob", "cat"], ann = await seat("ann", { region: "syd" });
  const searches = [ann, search("bob", { party }), search("cat", { party }), search("dan")];
  await pass(12_000);
  assert.deepEqual(playersOf(...searches), Array(4).fill("ann,bob,cat,dan"));
});

test("players who have company stay in their region if they would not fill another's room", async (t) => {
  const { search, seat } = open(t, 8), ann = await seat("ann", { region: "syd" }), bob = search("bob");
  await pass(5000);
  const cat = search("cat");
  await pass(6000);
  assert.deepEqual([bob.room.id === cat.room.id, bob.room.id === ann.room.id], [true, false]);
});

test("players who fill a room in their own region do not wait for another", async (t) => {
  const { search, seat } = open(t, 3);
  await seat("ann", { region: "syd" });
  const searches = ["bob", "cat", "dan"].map((user) => search(user));
  await pass(2000);
  assert.deepEqual(playersOf(...searches), Array(3).fill("bob,cat,dan"));
});

test("a party holds no seats until all of its members search", async (t) => {
  const { search, seat } = open(t, 3), party = ["bob", "cat"], ann = await seat("ann"), bob = search("bob", { party });
  await pass(1000);
  await seat("dan");
  await seat("eve");
  const cat = search("cat", { party });
  await pass(2000);
  assert.deepEqual([playersOf(ann), bob.room.id], [["ann,dan,eve"], cat.room.id]);
});

for (const [how, stayFor] of Object.entries({ "has cancelled": 0, "has left the room": 2000 })) {
  test(`a user whose party ${how} is alone in the next search`, async (t) => {
    const { cluster, search, seat } = open(t, 6), { room } = await seat("dan"), party = ["ann", "bob"], controller = new AbortController();
    let isOnTheWay = false;
    const friends = party.map((user) => search(user, { party, signal: controller.signal, onDial: (name) => isOnTheWay ||= name !== "table-match" }));
    await until(() => isOnTheWay);
    if (stayFor) await pass(stayFor);
    controller.abort();
    for (const friend of friends) void friend.room?.close();
    await pass(2000);
    cluster.crash("table-match");

    const ann = await seat("ann"), { seating } = cluster.load(`table:${room.id}`).data.host;
    assert.deepEqual([ann.room.id, seating.partyOf("ann"), seating.partyOf("bob")], [room.id, ["ann"], ["bob"]]);
  });
}

test("a party loses only the member who returns alone, and keeps one who returns by ID", async (t) => {
  const { cluster, search, seat } = open(t, 6), party = ["ann", "bob", "cat"], [ann, bob] = party.map((user) => search(user, { party }));
  await pass(2000);
  const { id } = ann.room, { seating } = cluster.load(`table:${id}`).data.host;
  for (const { room } of [ann, bob]) void room.close();
  await pass(2000);
  bob.page.game.table(id);
  await seat("ann");
  assert.deepEqual(party.map((user) => seating.partyOf(user)), [["ann"], ["bob", "cat"], ["bob", "cat"]]);
});

test("a new room learns of its party, although the matchmaker crashes before it opens", async (t) => {
  const { cluster, search, seat } = open(t, 3), party = ["bob", "cat"];
  await Promise.all([search("dan", { party: ["dan", "eve"] }), seat("eve", { party: ["dan", "eve"] })]); // stores the matchmaker
  let isOnTheWay = false;
  const friends = party.map((user) => search(user, { party, onDial: (name) => isOnTheWay ||= name !== "table-match" }));
  await until(() => isOnTheWay);
  await cluster.load("table-match").do(() => {});
  cluster.crash("table-match");
  await until(() => friends.every(({ room }) => room));
  assert.deepEqual(cluster.load(`table:${friends[0].room.id}`).data.host.seating.partyOf("cat"), party);
});

for (const [fault, cause] of Object.entries({
  "the matchmaker crashes": (cluster) => cluster.crash("table-match"),
  "a member is offline for 4 s": (_, page) => {
    page.vanish(20_000);
    setTimeout(() => page.reappear(), 4000);
  },
})) {
  test(`a party stays together whenever ${fault}`, async (t) => {
    for (let faultAt = 400; faultAt <= 1200; faultAt += 50) {
      const { cluster, search } = open(t, 4), party = ["ann", "bob"], page = Object.assign(cluster.open("bob"), { delay: 60 });
      const ann = search("ann", { party }), bob = search("bob", { party, page });
      await pass(faultAt);
      cause(cluster, ann.page);
      await until(() => [ann, bob].every(({ room, error }) => room ?? error));
      assert.deepEqual([ann.error, bob.error, ann.room?.id], [undefined, undefined, bob.room?.id], `at ${faultAt} ms`);
    }
  });
}

test("a party finds a room although a member's round trip takes 2 s", async (t) => {
  const { cluster, search } = open(t, 4), party = ["ann", "bob"], page = Object.assign(cluster.open("bob"), { delay: 1000 });
  const ann = search("ann", { party }), bob = search("bob", { party, page });
  await pass(20_000);
  assert.deepEqual([ann.room?.status, bob.room?.id], ["connected", ann.room?.id]);
});

test("a room stays listed while its player waits, even if its reports are slow, and expires once it is gone", async (t) => {
  const { cluster, seat, listed } = open(t), { room, page } = await seat("ann");
  for (let second = 0; second < 600; second += 5) {
    if (second === 300) cluster.delay = () => 15_000;
    await pass(5000);
    assert.deepEqual(listed(), [room.id], `after ${second} s`);
  }

  page.vanish();
  cluster.crash(`table:${room.id}`);
  for (let minute = 0; minute < 3; minute++) await pass(60_000);
  assert.deepEqual([cluster.store.has("table-match"), listed()], [false, []]);
});

test("one client's calls of find are limited, and leave one listing", async (t) => {
  const { cluster } = open(t), matchmaker = cluster.open("ann").game["table-match"](), skipped = [];
  let refusal;
  (async () => {
    for (let i = 0; i < 20; i++) skipped.push(await matchmaker.find(skipped));
    await Promise.all(Array.from({ length: 100 }, () => matchmaker.find([])));
  })().catch((error) => refusal = error.code);
  await until(() => refusal);
  const mayOpen = skipped.filter((id) => cluster.load("table-match").data.directory.open(id, "ann"));
  assert.deepEqual([refusal, new Set(skipped).size, mayOpen.length], ["rate-limited", 20, 1]);
});

test("the size of a room's reports does not depend on its number of users", async (t) => {
  const { cluster, search } = open(t, 1000), sizes = [];
  for (let i = 0; i < 200; i++) {
    const player = search(`user${1000 + i}`);
    await until(() => player.room);
    sizes.push(cluster.requests.at(-1).body.length);
  }
  assert.ok(sizes[199] <= sizes[50] + 1, `${sizes[50]} and ${sizes[199]} bytes`);
});
