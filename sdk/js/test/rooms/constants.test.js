// A constant carries no data between rooms, under one rule for calls and ticks.

import { until } from "../clock.js";
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { buildSync } from "esbuild";
import { inSDK } from "../../generate.js";
import { Room, copy, handlersOf, refuse } from "../../rooms/server/rooms.js";
import { tempDir } from "../stores.js";
import { loadAlone } from "../typed.js";

const newPlayer = () => ({ gold: 10, bag: [], cards: [{ faceUp: false }] });
const PLAYER = newPlayer(), FROZEN_LATER = [], cache = new Map(), metrics = { calls: 0, users: [] };
const ENGINES = ["run", "tick"];
const CHANGED = /is or contains a constant that was changed.*copy\(value\)/;

class Game extends Room {
  state = { list: [{}] };
}

function gate() {
  let open;
  return Object.assign(new Promise((resolve) => open = resolve), { open });
}

const CARELESS = [
  (state) => (state.bag = PLAYER.bag, state.bag.push("secret")),
  (state) => (state.bag ??= PLAYER.bag).push("secret"),
  (state) => (state.player = { ...PLAYER }).bag.push("secret"),
  (state) => (state.player = Object.freeze({ ...PLAYER })).bag.push("secret"),
  (state) => (state.player = {}, state.player.bag = PLAYER.bag, state.player.bag.push("secret")),
  (state) => (state.cards = [...PLAYER.cards], state.cards[0].faceUp = true),
  (state) => (state.cards = PLAYER.cards, state.cards.pop().faceUp = true),
  (state) => (state.player = PLAYER, delete state.player.gold),
  (state) => (PLAYER.bag.push("secret"), state.list.push({ ...PLAYER })),
];

// A function that adds a changed constant to its state fails, and the constant is reset, however the function ends.
test("a function that changes a constant and adds it fails on its first run", async () => {
  for (const engine of ENGINES) {
    for (const act of CARELESS) {
      const room = loadAlone(Game), play = (end) => room[engine](({ state }) => (act(state), end()));
      const checkIntact = () => assert.equal(JSON.stringify([PLAYER, room.state]), JSON.stringify([newPlayer(), { list: [{}] }]), `${engine} ${act}`);
      await assert.rejects(play(() => {}), /state\.(bag|player|cards|list).* is or contains a constant that was changed/);
      checkIntact();
      assert.equal((await play(() => refuse("no"))).refused, "no");
      assert.match(room.warnings.join(), CHANGED);
      checkIntact();
      await assert.rejects(play(() => assert.fail("bug")), /bug/);
      checkIntact();
    }
  }
});

test("an unchanged constant can be added anywhere, and each place changes on its own later", async () => {
  for (const engine of ENGINES) {
    for (const room of [loadAlone(Game), loadAlone(Game)]) {
      await room[engine](({ state }) => void Object.assign(state, { ann: { ...PLAYER }, bob: PLAYER, cy: copy(PLAYER) }).cy.bag.push("map"));
      await room[engine](({ state }) => void state.ann.bag.push("key"));
      assert.deepEqual([room.state.ann.bag, room.state.bob.bag, room.state.cy.bag, PLAYER, room.warnings], [["key"], [], ["map"], newPlayer(), []]);
    }
  }
});

test("a module's caches and metrics are left alone", async () => {
  for (const engine of [...ENGINES, ...ENGINES]) {
    await loadAlone(Game)[engine](({ state }) => {
      metrics.users.push(++metrics.calls);
      if (!cache.has("level")) cache.set("level", { walls: [1] });
      state.level = cache.get("level");
      state.metrics = copy(metrics);
    });
  }
  assert.deepEqual(metrics, { calls: 4, users: [1, 2, 3, 4] });
});

test("an object that is created after startup fails in the second room, if the first has changed it", async () => {
  for (const engine of ENGINES) {
    const [first, second] = [loadAlone(Game), loadAlone(Game)], bag = [];
    await first.run(({ state }) => (state.bag = bag, state.bag.push("secret")));
    await assert.rejects(second[engine](({ state }) => void (state.bag = bag)), /state\.bag is or contains an object that another room has added too/);
    assert.deepEqual([second.state.bag, bag], [undefined, ["secret"]]);
  }
});

test("the first room to add an object that is created after startup never gets what a second room wrote to it", async () => {
  for (const engine of ENGINES) {
    for (const end of [() => {}, () => refuse("no")]) {
      const [first, second] = [loadAlone(Game), loadAlone(Game)], level = { chat: [] };
      const enter = ({ state }) => void (state.level = level);
      await first[engine](enter);
      await Promise.allSettled([second[engine]((room) => (enter(room), room.state.level.chat.push("secret"), end()))]);
      for (const room of [first, loadAlone(Game)]) await room[engine](enter);
      assert.deepEqual([first.state.level, second.state.level], [{ chat: [] }, undefined]);
    }
  }
});

test("a constructor that changes a constant in the initial state fails, at startup if it can", () => {
  const party = { invites: [], members: {} }, changed = /constructing Party changes a constant.*copy\(value\)/;
  const classWith = (setUp) => class Party extends Room {
    state = { ...party };
    constructor() {
      super();
      setUp(this);
    }
  };
  assert.throws(() => handlersOf({ party: classWith(({ state }) => state.invites.push(Math.random())) }), changed);

  const { kinds } = handlersOf({ party: classWith(({ state, id }) => id && (state.members[id] = true)) });
  assert.throws(() => kinds.party.load({ name: "party:secret", track: (_, action) => action() }), changed);
  assert.deepEqual(party.members, {});
});

test("an initial state may contain an object that the program changes", () => {
  const settings = { price: 1 };
  class Shop extends Room {
    state = { settings };
  }
  const { kinds } = handlersOf({ shop: Shop });
  settings.price = 2;
  const room = { name: "shop:a", signal: new AbortController().signal, alarm: null, track: (_, action) => action(), storeWhen() {}, skipCommitWhen() {} };
  kinds.shop.load(room);
  assert.deepEqual(JSON.parse(kinds.shop.save(room)).state, { settings: { price: 2 } });
});

test("other rooms do not see what a function wrote to a constant before it awaited", async () => {
  const wait = gate(), other = loadAlone(Game);
  const running = loadAlone(Game).run(({ state }) => (state.bag = PLAYER.bag, state.bag.push("secret"), wait));
  await other.run(({ state }) => void (state.bag = PLAYER.bag));
  wait.open();
  await assert.rejects(running, CHANGED);
  assert.deepEqual(other.state.bag, []);
});

test("two rooms may await with one constant, but a write is neither leaked nor silently reset", async () => {
  const both = (gifts) => Promise.allSettled(gifts.map((gift) => loadAlone(Game).run(async ({ state }) => {
    const bag = state.bag ??= PLAYER.bag;
    await null;
    bag.push(...gift);
  }))).then((ends) => ends.map(({ status }) => status));
  assert.deepEqual(await both([[], []]), ["fulfilled", "fulfilled"]);
  assert.deepEqual(await both([[], ["secret"]]), ["rejected", "rejected"]);
  assert.deepEqual(PLAYER, newPlayer());
});

test("code that outlives its function leaves no write in a constant", async () => {
  let late;
  await loadAlone(Game).run(({ state }) => void (late = state));
  late.bag = PLAYER.bag;
  late.bag.push("secret");
  await until(() => !PLAYER.bag.length);
});

test("a constant that was changed and then frozen never enters a state", async () => {
  await assert.rejects(loadAlone(Game).run(({ state }) => (state.bag = FROZEN_LATER, state.bag.push("secret"), Object.freeze(state.bag))), CHANGED);
  await assert.rejects(loadAlone(Game).run(({ state }) => void (state.bag = FROZEN_LATER)), CHANGED);
});

test("a migration that changes a constant and adds it fails", () => {
  class Migrating extends Room {
    migrate(saved) {
      const player = { ...PLAYER };
      player.bag.push(String(saved));
      return { player };
    }
  }
  assert.throws(() => loadAlone(Migrating, { saved: Buffer.from("secret") }), CHANGED);
  assert.deepEqual(PLAYER, newPlayer());
});

test("constants are protected in a bundle, with or without the permission model, and a runtime that cannot list them warns", (t) => {
  const outfile = join(tempDir(t), "bundle.mjs");
  buildSync({
    entryPoints: [inSDK("test/testdata/constant.js")], outfile, bundle: true, platform: "node", format: "esm",
    banner: { js: 'import { createRequire as requireFrom } from "node:module"; const require = requireFrom(import.meta.url);' },
  });
  const permission = process.allowedNodeEnvironmentFlags.has("--permission") ? "--permission" : "--experimental-permission";
  for (const flags of [[], [permission, "--allow-fs-read=*"]]) {
    assert.match(execFileSync(process.execPath, ["--no-warnings", ...flags, outfile], { encoding: "utf8" }), CHANGED, flags.join());
  }
  const withoutInspector = "data:text/javascript,import { Session } from 'node:inspector'; Session.prototype.post = () => {};";
  assert.match(spawnSync(process.execPath, ["--import", withoutInspector, outfile], { encoding: "utf8" }).stderr, /cannot list the program's constants/);
});
