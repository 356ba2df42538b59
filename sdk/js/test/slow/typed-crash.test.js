// Typed rooms with the real client and with backends that are processes. TRUNKLINE_SEED repeats the faults of a run.

import assert from "node:assert/strict";
import { execFile, fork } from "node:child_process";
import { createHash, randomUUID } from "node:crypto";
import { once } from "node:events";
import { join } from "node:path";
import { test } from "node:test";
import { isDeepStrictEqual, promisify } from "node:util";
import WebSocket from "ws";
import { directoryBucket, issueToken, readRoom } from "../../backend/backend.js";
import { connect } from "../../rooms/page/client.js";
import { BINARY, startNode, until } from "../node.js";
import { tempDir } from "../stores.js";
import { idOf, seeded } from "../typed.js";

const FAULTS = ["before", "after", "move", "before", "after", "stop", "after", "move"];
const USERS = ["ann", "bob", "joe"], ROOMS = ["1", "2"], CALLS_BETWEEN_FAULTS = 250;

const tokensOf = (log) => log.map(([, , token]) => token);

/** An app with two backends, each of which is replaced when it ends. */
class Fleet {
  secret = randomUUID();
  app = createHash("sha256").update(this.secret).digest("hex");
  #backends = new Map();
  #started = 0;

  constructor(t, node, isOptimistic) {
    this.node = node;
    this.isOptimistic = isOptimistic;
    t.after(() => Promise.all([...this.#backends.values()].map((child) => child.kill("SIGKILL") && once(child, "exit"))));
    this.folder = tempDir(t);
  }

  async fill() {
    while (this.#backends.size < 2) await this.#start();
  }

  async #start() {
    const name = `backend-${++this.#started}`;
    const env = { NODE_URL: `http://${this.node.client}`, APP_SECRET: this.secret, STORE_DIR: this.folder, BACKEND_NAME: name };
    env.OPTIMISTIC = String(this.isOptimistic);
    const child = fork(join(import.meta.dirname, "typed-backend.js"), { env, execArgv: [] });
    this.#backends.set(name, child);
    child.on("exit", () => this.#backends.delete(name));
    await once(child, "message");
  }

  async inflict(fault, room) {
    if (fault === "move") return this.#command("rooms", "move", room);
    const children = [...this.#backends.values()], ended = Promise.race(children.map((child) => once(child, "exit")));
    const tell = (moment) => children.forEach((child) => child.connected && child.send(moment, () => {}));
    if (fault === "stop") (await until(() => this.#backendOf(room))).kill("SIGTERM");
    else tell(fault);
    await ended;
    tell("never");
    await this.fill();
  }

  async #backendOf(room) {
    return this.#backends.get(JSON.parse(await this.#command("rooms", "why", room, "--json")).room.backendName);
  }

  async stored(name) {
    const content = (await readRoom(directoryBucket(this.folder), idOf(this.secret, name)))?.content;
    return content && JSON.parse(String(content)).state;
  }

  async #command(...args) {
    return (await promisify(execFile)(BINARY, [...args, "--app", this.app, "--admin", this.node.admin])).stdout;
  }
}

/** One user in one room. It keeps every view and outcome. A player calls in bursts until it is stopped, and a spectator never calls. */
class Page {
  outcomes = [];
  views = [];
  isStopped = false;

  constructor(user, room, handle, random) {
    Object.assign(this, { user, room, handle });
    handle.subscribe(() => handle.state && this.views.push(handle.state));
    this.done = random && this.#play(random);
  }

  close() {
    this.isStopped = true;
    return this.handle.close();
  }

  async #play(random) {
    for (let number = 0; !this.isStopped;) {
      await Promise.all(Array.from({ length: 1 + Math.floor(random() * 30) }, () => this.#call(++number)));
    }
  }

  async #call(number) {
    try {
      const result = await this.handle.roll(number);
      this.outcomes.push({ number, result, shown: this.handle.state.count });
    } catch (error) {
      this.outcomes.push({ number, error: error.code ?? error.outcome ?? error });
    }
  }

  checkResults(log) {
    const entries = log.map(([user, number, token], i) => ({ user, number, result: { token, count: i + 1 } })).filter(({ user }) => user === this.user);
    const succeeded = this.outcomes.filter(({ result }) => result).sort((a, b) => a.number - b.number);
    assert.deepEqual([...new Set(this.outcomes.map(({ error }) => error))].sort(), ["failed", "unlucky", undefined]);
    assert.deepEqual(succeeded.map(({ number, result }) => ({ user: this.user, number, result })), entries);
    for (const { result, shown } of succeeded) assert.ok(shown >= result.count, "a call has resolved before its view");
  }

  viewOf(log) {
    const own = log.findLast(([user]) => user === this.user);
    return { count: log.length, recent: tokensOf(log.slice(-3)), ...own && { own } };
  }

  /** Checks that each view was a stored state, and that none went back. */
  checkCommittedViews(log) {
    for (const [i, view] of this.views.entries()) {
      assert.deepEqual(view, this.viewOf(log.slice(0, view.count)));
      assert.ok(view.count >= (this.views[i - 1]?.count ?? 0), "a view has gone back");
    }
  }

  /** Whether the page has seen a roll that a crash took back. */
  sawLostRoll(log) {
    return this.views.some(({ count, recent }) => !isDeepStrictEqual(recent, tokensOf(log.slice(0, count).slice(-3))));
  }
}

/** Plays through all faults, and checks every result and post. It returns each page with the stored log of its room. */
async function playThroughFaults(t, { isOptimistic }) {
  const seed = process.env.TRUNKLINE_SEED ?? "1", random = seeded(seed), fleet = new Fleet(t, await startNode(), isOptimistic);
  await fleet.fill();

  const pages = [];
  async function enter(user, plays) {
    const game = await connect({ nodes: `http://${fleet.node.client}`, app: fleet.app, token: issueToken(fleet.secret, { user }), WebSocket });
    pages.push(...ROOMS.map((room) => new Page(user, room, game.dice(room), plays && seeded(`${seed} ${user} ${room}`))));
  }
  t.after(() => Promise.all(pages.map((page) => page.close())));
  for (const user of USERS) await enter(user, true);
  const counts = () => ROOMS.map((room) => pages.reduce((sum, page) => sum + (page.room === room ? page.outcomes.length : 0), 0));
  const play = (before = counts()) => until(() => counts().every((count, i) => count >= before[i] + CALLS_BETWEEN_FAULTS / ROOMS.length));

  const faults = FAULTS.map((fault) => [random(), fault]).sort(([a], [b]) => a - b).map(([, fault]) => fault);
  for (const [i, fault] of faults.entries()) {
    await play();
    if (i % 3 === 0) await enter(`spectator-${i}`, false); // the join races the fault
    await fleet.inflict(fault, `dice:${ROOMS[Math.floor(random() * ROOMS.length)]}`);
  }
  await play();
  for (const page of pages) page.isStopped = true;
  await Promise.all(pages.map(({ done }) => done));
  t.diagnostic(`seed ${seed}: ${counts().join(" and ")} calls, and the faults ${faults.join(", ")}`);

  const played = [];
  for (const room of ROOMS) {
    const { log } = await fleet.stored(`dice:${room}`);
    for (const page of pages.filter((page) => page.room === room)) {
      if (page.done) page.checkResults(log);
      await until(() => page.handle.state?.count >= log.length);
      played.push({ page, log });
    }
    await until(async () => (await fleet.stored(`ledger:${room}`))?.tokens.length >= log.length);
    assert.deepEqual((await fleet.stored(`ledger:${room}`)).tokens, tokensOf(log));
  }
  return played;
}

test("every result and every view of thousands of calls match the store, through kills, moves and a slow store", { timeout: 300_000 }, async (t) => {
  for (const { page, log } of await playThroughFaults(t, { isOptimistic: false })) page.checkCommittedViews(log);
});

test("in optimistic rooms, results are exact and views converge, through kills, moves and a slow store", { timeout: 300_000 }, async (t) => {
  const played = await playThroughFaults(t, { isOptimistic: true });
  for (const { page, log } of played) assert.deepEqual(page.handle.state, { ...page.viewOf(log), tokens: tokensOf(log) });
  assert.ok(played.some(({ page, log }) => page.sawLostRoll(log)), "no crash took back a view, so none was ahead of the store");
});
