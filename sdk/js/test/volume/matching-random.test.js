// Players arrive, cancel and vanish at random, in fake time. SEED runs one seed, and SEEDS sets their number.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Room, refuse, seats } from "../../rooms/server/rooms.js";
import "../clock.js";
import { Cluster } from "../matchmaking.js";
import { pass } from "../realtime.js";
import { seeded } from "../typed.js";

const { SEED, SEEDS = 5 } = process.env;
const ARRIVALS = 25, MAX_DELAY_MS = 60, MEET_MS = 3000;
/** A departure takes one network delay to reach its room, and may then queue behind the room's question to its matchmaker. */
const NOTICE_MS = 3 * MAX_DELAY_MS + 5;

/** Runs a crowd until all searches have ended, and returns its players and the games that have started. */
async function play(seed, { count, partySizes = [1], crashes = 0, regions = [undefined] }) {
  const random = seeded(seed), pick = (list) => list[Math.floor(random() * list.length)], games = [], players = [];
  class Table extends Room {
    seats = seats(count);
    state = { parties: {} };
    join() {
      if (this.user.startsWith("refused")) return refuse("level-too-low");
      this.state.parties[this.user] = this.seats.partyOf(this.user).join();
      if (!this.seats.isOpen || this.online.length < count) return;
      games.push({ id: this.id, users: [...this.online], at: Date.now() });
      this.seats.close();
    }
    view() { return this.state.parties; }
  }
  const cluster = new Cluster({ table: Table }, () => 5 + random() * (MAX_DELAY_MS - 5));

  function arrive(user, party, fate) {
    const page = cluster.open(user, { region: regions[players.length % regions.length] }), controller = new AbortController(), player = { user, party, fate, arrivedAt: Date.now() };
    players.push(player);
    page.game.table.match({ party, signal: controller.signal }).then((room) => player.room = room, (error) => player.error = error);
    if (fate !== "cancels" && fate !== "vanishes") return;
    setTimeout(() => {
      const noticedAfter = fate === "vanishes" ? pick([0, 0, 8000]) : 0; // a connection is reset, or goes silent
      player.goneAt = Date.now() + noticedAfter;
      if (fate === "vanishes") return page.vanish(noticedAfter);
      controller.abort();
      void player.room?.close();
    }, random() * pick([200, 500, 4000]));
  }

  for (let i = 0; i < ARRIVALS; i++) {
    const fates = Array(pick(partySizes)).fill("stays");
    fates[pick([...fates.keys()])] = pick(["stays", "stays", "stays", "stays", "cancels", "vanishes", "refused"]);
    const party = fates.map((fate, member) => `${fate}-${i}-${member}`);
    party.forEach((user, member) => setTimeout(() => arrive(user, party, fates[member]), member * random() * 1000));
    if (random() < crashes) setTimeout(() => cluster.crash("table-match"), random() * 500);
    await pass(random() * pick([20, 300, 5000]));
  }
  await pass(5000);
  await pass(60_000); // a search's deadline

  assert.deepEqual(cluster.errors, []);
  assert.deepEqual(players.filter(({ room, error }) => !room && !error), [], "every search ends");
  for (const player of players) player.game = games.find(({ users }) => users.includes(player.user));
  for (const { user, goneAt, game } of players) {
    if (game && goneAt) assert.ok(game.at <= goneAt + NOTICE_MS, `a game started ${game.at - goneAt} ms after ${user} had gone`);
  }
  assert.ok(games.length > 0);
  return players;
}

function forEachSeed(name, check) {
  test(name, async () => {
    for (const seed of SEED ? [Number(SEED)] : Array(Number(SEEDS)).keys()) {
      await check(seed).catch((error) => {
        throw new Error(`SEED=${seed}: ${error.message}`, { cause: error });
      });
    }
  });
}

// Two players who wait alone meet within 3 s, and no game starts against a player who has gone.
forEachSeed("two players never wait for 3 s, whoever cancels, vanishes or is refused", async (seed) => {
  const staying = (await play(seed, { count: 2 })).filter(({ fate }) => fate === "stays");
  for (const [i, first] of staying.entries()) {
    assert.equal(first.room?.id, first.game?.id ?? first.room.id, `${first.user} was moved out of a game`);
    for (const second of staying.slice(i + 1)) {
      const waited = Math.min(first.game?.at ?? Date.now(), second.game?.at ?? Date.now()) - second.arrivedAt;
      assert.ok(waited < MEET_MS, `${first.user} and ${second.user} both waited for ${waited} ms`);
    }
  }
});

for (const [crashes, regions] of [[0], [0.2], [0, ["fra", "fra", "syd", "iad", "syd"]]]) {
  forEachSeed(`friends who stay land in one room${crashes ? ", although the matchmaker crashes" : ""}${regions ? ", from three regions" : ""}`, async (seed) => {
    const players = await play(seed, { count: 4, partySizes: [1, 1, 2, 2, 3], crashes, regions });
    for (const { user, party, room, error, game } of players.filter(({ party }) => party.every((user) => user.startsWith("stays")))) {
      assert.ifError(error);
      assert.equal(room.id, players.find(({ user }) => user === party[0]).room?.id, `${user} has lost their party`);
      assert.equal(room.id, game?.id ?? room.id, `${user} was moved out of a game`);
      assert.equal(room.state[user], party.join());
    }
  });
}
