// How typed rooms learn a client's region, and name one in a post.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { z } from "zod";
import { Room, call, caller } from "../../rooms/server/rooms.js";
import { until } from "../node.js";
import { start } from "../typed.js";

class Lobby extends Room {
  state = { seen: {} };
  view() { return caller().region; }
  join() { this.#see(`join ${this.user}`); }
  leave() { this.#see("leave"); }
  alarm() { this.#see("alarm"); }
  tick() { this.#see("tick"); }
  posted() { this.#see("post"); }
  asked() { return caller().region; }
  where = call(async () => {
    await nextTurn();
    return caller().region;
  });
  whereLater = call(() => void setTimeout(() => caller(), 1));
  useOthers = call(() => {
    this.alarmAt = Date.now() + 60_000;
    this.post(Lobby).posted();
    return this.ask(Lobby, "other").asked();
  });
  open = call(z.any(), (region) => {
    this.state.seen.open = true;
    this.post(Match, "1", { region: region ?? caller().region }).create("ann");
    this.post("plain", "text", { region: "iad" });
    this.post(Match, "2").create("bob");
  });
  #see(name) { this.state.seen[name] = caller().region; }
}

class Match extends Room {
  create() {}
}

const rooms = { lobby: Lobby, match: Match, plain: { post() {}, save: () => "" } };

test("a call, a join and a view have their client's region, and other functions have none", async (t) => {
  const game = await start(t, rooms), ann = game.as("ann", { region: "syd" }).lobby(), bob = game.as("bob", { region: "fra" }).lobby();
  assert.deepEqual(await Promise.all([ann.where(), bob.where(), ann.useOthers()]), ["syd", "fra", ""]);
  assert.deepEqual([ann.state, bob.state], ["syd", "fra"]);

  await game.awaitPosts();
  await game.fireAlarm("lobby");
  await game.tick("lobby");
  await bob.close();
  const seen = await game.do("lobby", "", ({ state }) => state.seen);
  assert.deepEqual(seen, { "join ann": "syd", "join bob": "fra", post: "", alarm: "", tick: "", leave: "" });

  await game.crash();
  assert.equal(await ann.where(), "syd");
});

test("caller throws outside a room, and is reported after its function's end", async (t) => {
  assert.throws(caller, /only in a room's function/);
  const game = await start(t, rooms, { allowFailures: true });
  await game.as("ann").lobby().whereLater();
  assert.match(String(await until(() => game.failures[0])), /lobby\.whereLater/);
});

test("the test kit lists each post with its region", async (t) => {
  const game = await start(t, rooms);
  await game.as("ann", { region: "syd" }).lobby().open();
  await game.awaitPosts();
  assert.deepEqual(game.posts, [
    { target: "match:1", method: "create", args: ["ann"], region: "syd" },
    { target: "plain", method: "", args: ["text"], region: "iad" },
    { target: "match:2", method: "create", args: ["bob"], region: "" },
  ]);
});

test("a post with an invalid region fails its function, which changes nothing", async (t) => {
  const game = await start(t, rooms, { allowFailures: true }), lobby = game.as("ann").lobby();
  for (const region of [7, "x".repeat(65)]) await assert.rejects(lobby.open(region), { outcome: "failed" });
  await game.awaitPosts();
  assert.deepEqual([game.posts, await game.do("lobby", "", ({ state }) => "open" in state.seen)], [[], false]);
});
