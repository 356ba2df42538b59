// What typed rooms do besides their calls: users, other rooms, time, their creation and deletion, and new releases.

import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { Room, call, refuse } from "../../rooms/server/rooms.js";
import { until } from "../node.js";
import { delay } from "../stores.js";
import { gatedBucket, start, when } from "../typed.js";

class Hall extends Room {
  state = { log: [] };
  view() {
    return { log: this.state.log, online: this.online };
  }
  join() {
    this.state.log.push(`+${this.userName}`);
    if (this.user === "eve") return refuse("banned");
  }
  leave() {
    this.state.log.push(`-${this.user}`);
  }
  nothing = call(() => {});
}

// Each user's `join` and `leave` alternate, whatever her number of tabs, and however often the backend crashes.
test("a user joins once and leaves once, also with two tabs and through a crash", async (t) => {
  const game = await start(t, { hall: Hall }), ann = game.as({ user: "ann", name: "Ann" }).hall();
  await ann.joined;
  const tabs = [game.as("bob").hall(), game.as("bob").hall()];
  await Promise.all(tabs.map((tab) => tab.joined));
  await game.crash();
  await tabs[0].close();
  await ann.nothing();
  assert.deepEqual(ann.state, { log: ["+Ann", "+bob"], online: ["ann", "bob"] });

  await tabs[1].close();
  await ann.nothing();
  assert.deepEqual(ann.state, { log: ["+Ann", "+bob", "-bob"], online: ["ann"] });
});

test("a user who does not return after a crash leaves", async (t) => {
  const game = await start(t, { hall: Hall }, { rejoinWait: 500 }), bob = await game.app.join("hall", "bob"), ann = game.as("ann").hall();
  await ann.joined;
  await Promise.all([bob.drop(), game.crash()]);
  await when(ann, ({ state }) => state.log.includes("-bob") && state.online.join() === "ann");
  assert.equal(ann.state.log.filter((line) => line.endsWith("bob")).join(), "+bob,-bob");
});

test("a refused join changes nothing, stores nothing, and is the error of the page's calls", async (t) => {
  const game = await start(t, { hall: Hall }), hall = game.as("eve").hall("1");
  await assert.rejects(hall.nothing(), { name: "Refusal", code: "banned" });
  await assert.rejects(hall.joined, { code: "banned" });
  assert.deepEqual([hall.status, hall.error.code, await game.stored("hall:1")], ["closed", "banned", undefined]);
});

const faults = { receive: 0, alarm: 0, postFailed: 0 };
const mayFail = (name) => {
  if (faults[name]-- > 0) throw new Error(`bug in ${name}`);
};

class Box extends Room {
  state = { owner: this.id, got: [], failed: [] };
  view() {
    return this.state;
  }
  send = call(z.array(z.string()), (items) => items.forEach((item) => this.post(Box, "target").receive(item, undefined)));
  sendTo = call(z.string(), (method) => this.post(Box, "target")[method]());
  sendText = call(z.string(), (text) => this.post("plain", text));
  peek = call(z.tuple([z.string(), z.string()]), ([id, method]) => this.ask(Box, id)[method](2));
  wake = call(() => void (this.alarmAt = Date.now()));

  receive(item, missing = "default") {
    this.state.got.push(`${item} ${missing} ${this.from}`);
    mayFail("receive");
    if (item === "bomb") return refuse("dangerous");
  }
  double(n) {
    return { owner: this.state.owner, twice: 2 * n };
  }
  deny() {
    return refuse("secret");
  }
  steal() {
    this.state.got.push("stolen");
  }
  alarm() {
    this.state.got.push("alarm");
    mayFail("alarm");
  }
  postFailed({ target, method, args, reason, detail }) {
    this.state.failed.push([target, method, args, reason, detail]);
    mayFail("postFailed");
  }
}

// A post or an alarm that throws is tried again, and takes effect once. The room is not reloaded for that.
test("a post, an alarm and postFailed run again after an exception, in order and without a reload", async (t) => {
  const game = await start(t, { box: Box }, { allowFailures: true }), ann = game.as("ann"), box = ann.box("a"), target = ann.box("target");
  const epochs = () => Promise.all(["box:a", "box:target"].map((name) => game.app.do(name, (room) => room.epoch)));
  await Promise.all([box.joined, target.joined]);
  const before = await epochs();
  Object.assign(faults, { receive: 2, alarm: 1, postFailed: 1 });

  await Promise.all([box.send(["one", "bomb", "two"]), box.wake()]);
  await game.awaitPosts();
  await when(box, ({ state }) => state.got.length);
  assert.deepEqual(target.state.got, ["one default box:a", "two default box:a"]);
  assert.deepEqual(box.state, { owner: "a", got: ["alarm"], failed: [["box:target", "receive", ["bomb"], "refused", "dangerous"]] });
  assert.deepEqual(game.failures.map(({ cause }) => cause.message).sort(), ["bug in alarm", "bug in postFailed", "bug in receive", "bug in receive"]);
  assert.deepEqual(await epochs(), before);
});

test("a post waits for the release that brings its method", async (t) => {
  class Later extends Box {
    shake() {
      this.state.got.push("shaken");
    }
    sendTo = call(() => this.post(Later, "target").shake());
  }
  const game = await start(t, { box: Box }, { allowFailures: true }), ann = game.as("ann");
  await ann.box("a").sendTo("shake");
  await game.crash({ box: Later });
  await game.awaitPosts();
  assert.deepEqual((await ann.box("target").joined).got, ["shaken"]);
});

test("an asked method answers or refuses, and can neither change its room nor be a call or a hook", async (t) => {
  const game = await start(t, { box: Box }, { allowFailures: true }), box = game.as("ann").box("a");
  await game.as("bob").box("b").joined; // an ask alone would not store the room
  assert.deepEqual(await box.peek(["b", "double"]), { owner: "b", twice: 4 });
  await assert.rejects(box.peek(["b", "deny"]), { code: "secret" });
  const logged = { steal: /box\.steal, which may only read, has thrown/, view: /no method "view"/, send: /no method/, delete: /no method/, constructor: /no method/ };
  for (const [method, pattern] of Object.entries(logged)) {
    await assert.rejects(box.peek(["b", method]), { outcome: "failed" });
    assert.match(game.failures.splice(0)[0].message, pattern);
  }
  await assert.rejects(box.peek(["a", "double"]), { outcome: "failed" });
  assert.match(game.failures[0].message, /cannot ask itself/);
  assert.deepEqual((await game.stored("box:b")).state.got, []);
});

test("typed rooms and plain handlers share a backend, and post to each other", async (t) => {
  const plain = { save: () => "", post: (room, text, { from }) => room.post(from, JSON.stringify(["receive", String(text)])) };
  const game = await start(t, { box: Box, plain }), box = game.as("ann").box("a");
  await box.sendText("ping");
  await game.awaitPosts();
  assert.deepEqual(box.state.got, ["ping default plain"]);
});

class Turn extends Room {
  state = { result: "", time: 0 };
  tickEvery = 250;
  view() {
    return this.state;
  }
  move = call(() => {
    this.state.result ||= "moved";
  });
  tick(elapsed) {
    this.state.time += elapsed;
  }
  alarm() {
    this.state.result ||= "too late";
  }
}

test("ticks run while a user is online", async (t) => {
  const game = await start(t, { turn: Turn });
  await game.tick("turn", "", 2);
  const turn = game.as("ann").turn();
  await turn.joined;
  await game.tick("turn", "", 4);
  assert.equal(turn.state.time, 1000);
});

test("a move that was made during an outage beats the deadline that has passed meanwhile", async (t) => {
  const store = gatedBucket(), game = await start(t, { turn: Turn }, { store }), turn = game.as("ann").turn();
  await turn.joined;
  const held = store.hold({ afterWrite: true });
  game.app.do("turn", (room) => room.setAlarm(Date.now())).catch(() => {}); // the backend never learns that it may run the alarm
  await held;
  const moved = turn.move();
  store.forget();
  await game.crash();
  await moved;
  assert.equal(turn.state.result, "moved");
});

test("the kit fires an alarm at once after a crash", async (t) => {
  const game = await start(t, { turn: Turn }), turn = game.as("ann").turn();
  await turn.joined;
  await game.do("turn", "", (room) => room.alarmAt = Date.now() + 3_600_000);
  await game.crash();
  await game.fireAlarm("turn");
  assert.equal(turn.state.result, "too late");
});

class Match extends Room {
  state = { players: [], joins: 0 };
  view() {
    return this.state;
  }
  create(players) {
    this.state.players = players;
  }
  join() {
    if (!this.state.players.includes(this.user)) return refuse("no-seat");
    this.state.joins++;
  }
  end = call(() => {
    this.state.players = [];
    this.post(Club, "report").ended(this.id);
    this.delete();
    return "over";
  });
}

class Club extends Room {
  state = { name: "", ended: [] };
  view() {
    return this.state;
  }
  create = call(z.string(), (name) => name ? void (this.state.name = name) : refuse("no-name"));
  open = call(z.string(), (id) => this.post(Match, id).create([this.user]));
  ended(id) {
    this.state.ended.push(id);
  }
}

async function startClub(t, options) {
  const game = await start(t, { club: Club, match: Match }, options), ann = game.as("ann"), club = ann.club("report");
  await club.create("Reporters");
  return { game, ann, club };
}

test("a page creates a room with a call, and only once", async (t) => {
  const game = await start(t, { club: Club, match: Match }), club = game.as("ann").club("1");
  await assert.rejects(club.create(""), { code: "no-name" });
  assert.equal(club.state, undefined);
  await club.create("Chess");
  assert.equal(club.state.name, "Chess");
  await assert.rejects(game.as("bob").club("1").create("Go"), { code: "exists" });
  await assert.rejects(game.as("bob").match("1").create(["bob"]), { code: "unknown-call" });
});

test("pages that come before the post that creates their room wait for it, and then pass its join", async (t) => {
  const { game, ann, club } = await startClub(t), early = ann.match("1"), stranger = game.as("eve").match("1");
  await game.app.join("match:1", "eve");
  await club.open("1");
  assert.deepEqual(await early.joined, { players: ["ann"], joins: 1 });
  await assert.rejects(stranger.end(), { code: "no-seat" });
});

test("a user of the kit comes back like a page if the room sends her away after her join", async (t) => {
  let joins = 0;
  class Shy extends Room {
    view() { return "welcome"; }
    create = call(() => {});
    join() {
      if (this.user === "bob" && ++joins === 1) throw new Error("not yet");
    }
  }
  const game = await start(t, { shy: Shy }, { allowFailures: true }), bob = game.as("bob").shy("1");
  await game.app.join("shy:1", "eve"); // Bob's session now waits for the room too
  await game.as("ann").shy("1").create();
  assert.deepEqual([await bob.joined, joins], ["welcome", 2]);
});

test("a made-up name is not found, and leaves no room in the store", async (t) => {
  const { game, ann } = await startClub(t), match = ann.match("made-up");
  await assert.rejects(match.end(), { code: "not-found" });
  await until(async () => !await game.stored("match:made-up"));
  assert.equal(match.state, undefined);
});

test("a room that deletes itself answers its call, shows its last view and sends its posts, also through a crash", async (t) => {
  for (const crashes of [false, true]) {
    const store = gatedBucket(), { game, ann, club } = await startClub(t, { store }), match = ann.match("1");
    await club.open("1");
    await match.joined;
    await game.awaitPosts();
    const held = crashes && store.hold({ afterWrite: true }), ended = match.end();
    if (crashes) {
      await held;
      store.forget();
      await game.crash();
    }
    assert.equal(await ended, "over");
    await when(match, ({ status }) => status === "closed");
    await game.awaitPosts();
    assert.deepEqual([match.state.players, match.error.code, club.state.ended], [[], "deleted", ["1"]]);
    await until(async () => !await game.stored("match:1"));
  }
});

test("a post that fails while its deleted sender waits for a page becomes a dead letter", async (t) => {
  class Giver extends Box {
    quit = call(() => {
      this.post(Box, "target").receive("bomb");
      this.delete();
    });
  }
  const errors = [], log = { info() {}, warn() {}, error: (line) => errors.push(line) };
  const game = await start(t, { giver: Giver, box: Box }, { log });
  await game.app.join("giver", "bob"); // he never leaves
  await game.as("ann").giver().quit();
  await until(() => errors.length);
  assert.match(errors[0], /"box:target".*dangerous.* as a dead letter/);
});

test("a page whose first commit is slow still creates its room", async (t) => {
  const store = gatedBucket(), game = await start(t, { club: Club, match: Match }, { store, pauseAfter: 60_000 });
  const held = store.hold(), created = game.as("ann").club("1").create("Chess");
  await held;
  await delay(5500); // longer than a page waits in a missing room
  store.open();
  await created;
  assert.equal((await game.stored("club:1")).state.name, "Chess");
});

test("the name of a deleted room starts a new one", async (t) => {
  class Note extends Room {
    state = { count: 0 };
    count = call(() => ++this.state.count);
    burn = call(() => this.delete());
  }
  const ann = (await start(t, { note: Note })).as("ann"), note = ann.note("1");
  const [count, , after] = await Promise.all([note.count(), note.burn(), note.count().catch(({ code }) => code)]);
  await note.close(); // her leave ends the deleted room
  assert.deepEqual([count, after, await ann.note("1").count()], [1, "deleted", 1]);
});

class Score extends Room {
  state = { points: 0, bonus: 5 };
  view() {
    return this.state;
  }
  score = call(() => {
    delete this.state.bonus;
    return ++this.state.points;
  });
}

class Scores extends Room {
  version = 2;
  state = { scores: [0] };
  migrate(saved, version) {
    return { scores: [version ? saved.points : Number(String(saved))] };
  }
  view() {
    return this.state;
  }
  score = call(() => ++this.state.scores[0]);
}

test("a field that a release adds gets its first value, and one that was deleted stays away", async (t) => {
  class WithRound extends Score {
    state = { points: 0, bonus: 5, round: 1 };
  }
  const game = await start(t, { score: Score }), room = game.as("ann").score();
  await room.score();
  await game.crash({ score: WithRound });
  assert.deepEqual([room.status, room.state], ["connected", { points: 1, round: 1 }]);
});

test("a new version migrates the state, and an old page learns that it must reload", async (t) => {
  const store = gatedBucket(), game = await start(t, { score: Score }, { store }), old = game.as("ann").score();
  await old.score();
  const held = store.hold(), during = old.score();
  await held;
  store.forget();
  await game.crash({ score: Scores });
  assert.deepEqual([await during, old.status, old.state], [2, "outdated", { points: 1 }]);
  await assert.rejects(old.score(), { code: "outdated" });

  await assert.rejects(game.as("bob", { version: 1 }).score().score(), { code: "outdated" });
  assert.deepEqual(await game.as("bob", { version: 2 }).score().joined, { scores: [2] });
});

test("a release with migrateBack takes over the rooms of the next one", async (t) => {
  class Prepared extends Score {
    migrateBack({ scores }) {
      return { points: scores[0] };
    }
  }
  const game = await start(t, { score: Scores });
  await game.as("ann").score().score();
  await game.crash({ score: Prepared });
  assert.equal(await game.as("ann").score().score(), 2);
});

test("a refusal that an alarm gets from another room counts as an exception, so the deadline is kept", async (t) => {
  class Asker extends Room {
    alarm() {
      return this.ask(Box, "b").deny();
    }
  }
  const game = await start(t, { asker: Asker, box: Box }, { allowFailures: true });
  await game.do("asker", "", (room) => room.alarmAt = Date.now() + 3_600_000);
  await game.fireAlarm("asker");
  assert.match(game.failures[0].message, /asker.alarm has thrown.*secret/);
  assert.ok(await game.do("asker", "", (room) => room.alarmAt));
});

test("a user who is briefly without a connection does not leave when her room moves", async (t) => {
  const game = await start(t, { hall: Hall }, { rejoinWait: 60_000 }), bob = await game.app.join("hall", "bob"), ann = game.as("ann").hall();
  await bob.drop();
  await ann.nothing();
  await game.crash();
  await ann.nothing();
  await bob.reconnect();
  await ann.nothing();
  assert.deepEqual(ann.state.log, ["+bob", "+ann"]);
});

test("what plain handlers have saved is migrated as version 0", async (t) => {
  const game = await start(t, { score: { save: () => "7" } });
  await game.app.do("score", () => {});
  await game.crash({ score: Scores });
  assert.deepEqual(await game.as("ann").score().joined, { scores: [7] });
});

// A room that a release cannot read stays in the store as it is.
test("a room stays as it is if its version is too new, or if its migration is missing or fails", async (t) => {
  const game = await start(t, { score: Scores }, { allowFailures: true });
  await game.do("score", "", ({ state }) => state.scores = [3]);
  const stored = await game.stored("score");
  const releases = [
    [Score, /has version 2, and its class has version 1; deploy the later release/],
    [class extends Score { version = 3; }, /add migrate/],
    [class extends Score { version = 3; migrate() {} }, /migrate has returned nothing/],
    [class extends Score { version = 3; migrate() { return { at: new Date() }; } }, /state\.at is of the type Date/],
  ];
  for (const [score, pattern] of releases) {
    await game.crash({ score });
    await assert.rejects(game.as("ann").score().joined);
    assert.match(game.failures.pop().message, pattern);
  }
  assert.deepEqual(await game.stored("score"), stored);
});

// Every later release must read these bytes.
const FORMAT_1 = '{"typedRoom":1,"version":1,"life":"abc","phase":"present","state":{"points":4},"fields":["points","bonus"],"online":["ann"],'
  + '"replies":[["ann",1800000000000,[["p",{"n":2,"value":4}],["p",{"n":3,"refused":"no","detail":"why"}],["q",{"n":2,"failed":true}]]]]}';

test("the stored format is read and written as it was first released, with a shape added", async (t) => {
  const game = await start(t, { score: { save: () => FORMAT_1 } });
  await game.app.do("score", () => {});
  await game.crash({ score: Score });
  const ann = await game.app.join("score", "ann");
  await ann.send('{"page":"p","n":4,"settled":1}');
  assert.deepEqual(JSON.parse(await ann.next()), {
    sync: 4, version: 1, life: "abc", view: { points: 4 }, replies: [{ n: 2, value: 4 }, { n: 3, refused: "no", detail: "why" }],
  });
  assert.equal(JSON.stringify(await game.stored("score")), FORMAT_1.replace(',"online"', ',"shape":{"points":"number","bonus":"number"},"online"'));
});
