import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { Room, call, caller, event, kick, refuse } from "../../rooms/server/rooms.js";
import { RateLimits } from "../../rooms/server/calls/rate-limits.js";
import { gatedBucket, start, when } from "../typed.js";

const mod = { user: "mod", data: { role: "mod" } }, rateLimit = { calls: 2, per: 3_600_000 };

class Chat extends Room {
  state = { log: [], banned: [] };
  told = event();
  view() {
    return { online: this.online, log: this.state.log, ...caller().claims.role === "mod" && { banned: this.state.banned } };
  }
  join() {
    if (this.state.banned.includes(this.user) || caller().claims.role === "bot") return refuse("banned");
    this.state.log.push(`+${this.user}`);
  }
  leave() {
    this.state.log.push(`-${this.user}`);
  }
  remove = call(z.object({ user: z.string(), ban: z.boolean().optional() }), ({ user, ban }) => {
    this.told.sendTo(user, "goodbye");
    kick(user, ban ? "banned" : undefined);
    this.told.send("secret");
    if (ban) this.state.banned.push(user);
    return caller().claims.role === "mod" ? this.online : refuse("forbidden");
  });
  whoami = call(() => {
    caller().claims.role = "admin";
    return [caller(), caller().claims];
  });
  say = call(() => void this.state.log.push("hi"), { rateLimit });
  type = call(() => {}, { rateLimit, unsaved: true });
}

const closed = (handle) => when(handle, ({ status }) => status === "closed").then(() => handle.error.code);

test("calls, join and views read their own connection's claims, which caller() does not enumerate", async (t) => {
  const game = await start(t, { chat: Chat }), plain = game.as("mod").chat();
  await plain.joined;
  const privileged = game.as(mod).chat();
  assert.deepEqual(await privileged.whoami(), [{ region: "local" }, { role: "mod" }]);
  assert.deepEqual(await plain.whoami(), [{ region: "local" }, {}]);
  await plain.say();
  assert.deepEqual([plain.state.banned, privileged.state.banned], [undefined, []]);
  await assert.rejects(game.as({ user: "eve", data: { role: "bot" } }).chat().joined, { code: "banned" });
});

test("a session that resumes with other claims gets a new view", async (t) => {
  const game = await start(t, { chat: Chat }), player = await game.app.join("chat", mod);
  player.post(JSON.stringify({ page: "p", n: 1, settled: 0 }));
  assert.deepEqual(JSON.parse(await player.next()).view.banned, []);
  await player.drop();
  const demote = (room) => Object.defineProperty(room.sessions[0], "info", { get: () => ({ data: {} }), set() {} }); // as with a new token
  await game.app.do("chat", demote);
  await player.reconnect();
  assert.deepEqual(JSON.parse(await player.next()).patches, [[["banned"]]]);
});

test("a kick closes all of a user's tabs and runs leave once, and a return goes through join", async (t) => {
  const game = await start(t, { chat: Chat }), boss = game.as(mod).chat();
  await boss.joined;
  const tabs = [game.as("ann").chat(), game.as("ann").chat()];
  await Promise.all(tabs.map(({ joined }) => joined));
  const told = [];
  for (const handle of [...tabs, boss]) handle.on("told", (text) => told.push(text));
  await assert.rejects(tabs[0].remove({ user: "mod" }), { code: "forbidden" });
  assert.deepEqual(await boss.remove({ user: "ann" }), ["mod"]);
  assert.deepEqual(await Promise.all(tabs.map(closed)), ["kicked", "kicked"]);
  assert.deepEqual(told.sort(), ["goodbye", "goodbye", "secret"]);

  const back = game.as("ann").chat();
  await back.joined;
  await boss.remove({ user: "ann", ban: true });
  assert.equal(await closed(back), "banned");
  await assert.rejects(game.as("ann").chat().joined, { code: "banned" });
  await boss.remove({ user: "nobody" });
  assert.deepEqual(await boss.remove({ user: "mod" }), [], "a user who kicks herself gets her reply");
  assert.deepEqual((await game.stored("chat")).state.log, ["+mod", "+ann", "-ann", "+ann", "-ann", "-mod"]);
});

test("a kick takes effect for calls immediately, closes after its commit, and survives a crash", async (t) => {
  const store = gatedBucket('"-ann"'), game = await start(t, { chat: Chat }, { store }), boss = game.as(mod).chat(), ann = game.as("ann").chat();
  await Promise.all([boss.joined, ann.joined]);
  const held = store.hold({ afterWrite: true }), removed = boss.remove({ user: "ann", ban: true });
  await held;
  const said = ann.say().catch((error) => error.code ?? error.outcome);
  assert.equal(ann.status, "connected");
  store.forget();
  await game.crash();
  await removed;
  assert.deepEqual([await closed(ann), await said], ["banned", "unknown"]);
  assert.deepEqual(boss.state.log.slice(2), ["-ann"]);
});

test("a rate limit counts each user's calls across tabs, separately for each call", async (t) => {
  const game = await start(t, { chat: Chat }), [ann, tab, bob] = ["ann", "ann", "bob"].map((user) => game.as(user).chat());
  for (const name of ["say", "type"]) {
    await ann[name]();
    await game.advance(1_000_000);
    await tab[name]();
    await assert.rejects(ann[name](), { code: "rate-limited", message: /try again in 2[56]\d\d s/ });
    await bob[name]();
    await game.advance(2_600_000);
    await ann[name]();
    await assert.rejects(tab[name](), { code: "rate-limited" });
  }
  assert.equal(ann.state.log.filter((line) => line === "hi").length, 4);
  assert.throws(() => call(() => {}, { rateLimit: { calls: 5, per: "10s" } }), /invalid rateLimit.per/);
});

test("a rate limit outlives its load, in a format that older releases read", async (t) => {
  const game = await start(t, { chat: Chat }), ann = game.as("ann").chat();
  for (const name of ["type", "type", "say", "say"]) await ann[name]();
  await game.crash();
  for (const name of ["type", "say"]) await assert.rejects(ann[name](), { code: "rate-limited" });
  assert.equal((await game.stored("chat")).typedRoom, 1);

  await game.advance(rateLimit.per);
  assert.equal((await game.stored("chat")).rateLimits, undefined);
  await game.crash();
  await ann.say();
});

test("saved rate limits are bounded, and adapt to the next release's limit and clock", () => {
  const [slow, fast, strict] = [rateLimit, { calls: 2, per: 1000 }, { ...rateLimit, calls: 1 }].map((limit) => call(() => {}, { rateLimit: limit }));
  const limits = new RateLimits(new Map([["slow", slow], ["fast", fast]]));
  for (let i = 0; i <= 10_000; i++) for (const each of [slow, fast]) limits.take(each.rateLimit, `user${i}`);
  assert.deepEqual(limits.save().map(([name, usage]) => [name, usage.length, usage[0][0]]), [["slow", 10_000, "user1"]]);

  const usage = [["ann", [Date.now() - 3_000_000, Date.now() + 9_000_000]]];
  const next = new RateLimits(new Map([["slow", strict]]), [["slow", usage], ["removed", usage]]), wait = next.take(strict.rateLimit, "ann");
  assert.ok(wait > 3_000_000 && wait <= 3_600_000, `the wait is ${wait} ms`);
  assert.deepEqual(next.save().map(([name]) => name), ["slow"]);
});

test("a dry run ignores the exceptions that a copy's lack of claims explains, and kicks nobody", async (t) => {
  let leaves = 0;
  class Team extends Room {
    view() {
      return caller().claims.team.name;
    }
    join() {
      for (const user of this.online) if (user !== this.user) kick(user);
      return caller().claims.team.name;
    }
    leave() {
      leaves++;
    }
  }
  const game = await start(t, { team: Team }, { dryRun: ["join"] }), ann = game.as({ user: "ann", data: { team: { name: "red" } } }).team();
  assert.equal(await ann.joined, "red");
  assert.deepEqual([await game.dryRun("team"), leaves], [[], 0]);
  await ann.close();
  assert.deepEqual(await game.dryRun("team"), []);
});
