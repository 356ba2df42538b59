// Keeps five matches of the starter running through the tutorial's migration. The bots start as clients of version 1, and update as the
// starter does. The file named by the argument appears when version 2 is published. They stop after a match on that version.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { issueToken } from "@trunkline/backend";
import { connect, isRefusal } from "@trunkline/rooms/play";

const MATCHES = 5, COLUMNS = 7;
/** A turn is slow enough for a match to outlast a rollout. A saved call every PROBE_MS finds the pauses that fall between two moves. */
const THINK_MS = 2500, PROBE_MS = 50;
/** Filling the columns in turn completes a diagonal with this many moves. */
const MOVES = 22;
const { NODE_URL: nodes, APP_SECRET: secret } = process.env, app = createHash("sha256").update(secret).digest("hex");
const isPublished = () => existsSync(process.argv[2]);
const report = { moves: 0, refused: 0, migrated: 0, slowestMoveMs: 0, slowestProbeMs: 0 };

async function until(condition) {
  while (!condition()) await sleep(5); // polls
}

class Bot {
  constructor(user) {
    this.user = user;
  }

  async load() {
    await this.game?.close();
    this.version = isPublished() ? 2 : 1;
    this.isBehind = false;
    const token = () => issueToken(secret, { user: this.user, name: this.user });
    this.game = await connect({ nodes, app, token, version: this.version, onNewVersion: () => this.isBehind = true });
    return this;
  }

  /** Runs an action. If the room refuses this version, it waits for the new client and tries again. */
  async attempt(action) {
    try {
      return await action();
    } catch (error) {
      if (!isRefusal(error) || error.code !== "outdated") throw error;
      report.refused++;
      await this.reload();
      return action();
    }
  }

  async reload() {
    await until(isPublished);
    await this.load();
    this.match &&= this.game.match(this.match.id);
  }

  async search(key) {
    await this.match?.close();
    this.match = undefined;
    if (this.isBehind && isPublished()) await this.load();
    this.match = await this.attempt(() => this.game.match.match(key));
  }

  async think() {
    // The pace of a player who thinks, and of the probes.
    for (const end = performance.now() + THINK_MS; performance.now() < end && !isPublished(); await sleep(PROBE_MS)) {
      if (this.match.status === "outdated") return; // the move measures that pause
      const start = performance.now();
      await this.match.rename(`bot ${Math.round(start)}`);
      report.slowestProbeMs = Math.max(report.slowestProbeMs, Math.round(performance.now() - start));
    }
  }

  /** Returns the view after a move, and checks that it has the shape that this version reads. */
  async move(moves) {
    const start = performance.now();
    await this.attempt(() => this.match.drop({ column: moves % COLUMNS, moves }));
    report.slowestMoveMs = Math.max(report.slowestMoveMs, Math.round(performance.now() - start));
    report.moves++;
    if (this.match.status === "outdated") return undefined; // the move was in flight

    const { state } = this.match;
    assert.equal((this.version === 1 ? state.columns : state.board).flat().length, moves + 1);
    assert.equal("columns" in state, this.version === 1);
    assert.equal(state.result, moves + 1 === MOVES ? "line" : undefined);
    return state;
  }
}

let running = 0;

async function playMatches(key) {
  const bots = await Promise.all(["ann", "bob"].map((name) => new Bot(`${name}-${key}`).load()));
  for (let isFirst = true; bots.some(({ version }) => version === 1); isFirst = false) {
    for (const bot of bots) await bot.search(key);
    assert.equal(bots[0].match.id, bots[1].match.id);
    if (isFirst && ++running === MATCHES) console.log("all matches are running");

    const isOldRoom = !("board" in bots[0].match.state);
    let state;
    for (let moves = 0; moves < MOVES; moves++) {
      await bots[moves % 2].think();
      state = await bots[moves % 2].move(moves);
    }
    if (isOldRoom && state?.board && state.columns) report.migrated++;
  }
  await Promise.all(bots.map(({ game }) => game.close()));
}

await Promise.all(Array.from({ length: MATCHES }, (_, i) => playMatches(String(i))));
console.log(`report: ${JSON.stringify(report)}`);
