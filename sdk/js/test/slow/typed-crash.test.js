// Typed rooms with the real client and with backends that are processes. TRUNKLINE_SEED repeats the faults of a run.

import assert from "node:assert/strict";
import { execFile, fork } from "node:child_process";
import { createHash, randomUUID } from "node:crypto";
import { once } from "node:events";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import WebSocket from "ws";
import { directoryBucket, issueToken, readRoom } from "../../backend/backend.js";
import { connect } from "../../rooms/page/client.js";
import { BINARY, startNode, until } from "../node.js";
import { tempDir } from "../stores.js";
import { idOf, seeded } from "../typed.js";

const FAULTS = ["before", "after", "move", "before", "after", "stop", "after", "move"];
const USERS = ["ann", "bob", "joe"], ROOMS = ["1", "2"], CALLS_BETWEEN_FAULTS = 400;

/** An app with two backends, each of which is replaced when it ends. */
class Fleet {
  secret = randomUUID();
  app = createHash("sha256").update(this.secret).digest("hex");
  #backends = new Map();
  #started = 0;

  constructor(t, node) {
    this.node = node;
    t.after(() => Promise.all([...this.#backends.values()].map((child) => child.kill("SIGKILL") && once(child, "exit"))));
    this.folder = tempDir(t);
  }

  async start() {
    const name = `backend-${++this.#started}`;
    const env = { NODE_URL: `http://${this.node.client}`, APP_SECRET: this.secret, STORE_DIR: this.folder, BACKEND_NAME: name };
    const child = fork(join(import.meta.dirname, "typed-backend.js"), { env, execArgv: [] });
    this.#backends.set(name, child);
    child.on("exit", () => this.#backends.delete(name));
    await once(child, "message");
  }

  async inflict(fault, room) {
    if (fault === "move") return this.#command("rooms", "move", room);
    const { room: { backendName } } = await until(() => this.#command("rooms", "why", room, "--json").then(JSON.parse));
    const child = this.#backends.get(backendName), ended = once(child, "exit");
    if (fault === "stop") child.kill("SIGTERM");
    else child.send(fault);
    await ended;
    await this.start();
  }

  async stored(name) {
    const content = (await readRoom(directoryBucket(this.folder), idOf(this.secret, name)))?.content;
    return content && JSON.parse(String(content)).state;
  }

  async #command(...args) {
    return (await promisify(execFile)(BINARY, [...args, "--app", this.app, "--admin", this.node.admin])).stdout;
  }
}

/** One user in one room. It calls in bursts until it is stopped, and keeps every outcome and every view. */
class Page {
  outcomes = [];
  views = [];
  isStopped = false;

  constructor(user, room, handle, random) {
    Object.assign(this, { user, room, handle });
    handle.subscribe(() => handle.state && this.views.push(handle.state));
    this.done = this.#play(random);
  }

  async #play(random) {
    for (let number = 0; !this.isStopped;) {
      await Promise.all(Array.from({ length: 1 + Math.floor(random() * 10) }, () => this.#call(++number)));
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

  check(log) {
    const entries = log.map(([user, number, token], i) => ({ user, number, result: { token, count: i + 1 } })).filter(({ user }) => user === this.user);
    const succeeded = this.outcomes.filter(({ result }) => result).sort((a, b) => a.number - b.number);
    assert.deepEqual([...new Set(this.outcomes.map(({ error }) => error))].sort(), ["failed", "unlucky", undefined]);
    assert.deepEqual(succeeded.map(({ number, result }) => ({ user: this.user, number, result })), entries);
    for (const { result, shown } of succeeded) assert.ok(shown >= result.count, "a call has resolved before its view");

    for (const [i, view] of this.views.entries()) {
      const past = log.slice(0, view.count), own = past.findLast(([user]) => user === this.user);
      assert.deepEqual(view, { count: past.length, recent: past.slice(-3).map(([, , token]) => token), ...own && { own } });
      assert.ok(view.count >= (this.views[i - 1]?.count ?? 0), "a view has gone back");
    }
  }
}

test("every result and every view of thousands of calls match the store, through kills, moves and a slow store", { timeout: 300_000 }, async (t) => {
  const seed = process.env.TRUNKLINE_SEED ?? "1", random = seeded(seed), fleet = new Fleet(t, await startNode());
  await fleet.start();
  await fleet.start();

  const pages = [];
  for (const user of USERS) {
    const game = await connect({ nodes: `http://${fleet.node.client}`, app: fleet.app, token: issueToken(fleet.secret, { user }), WebSocket });
    pages.push(...ROOMS.map((room) => new Page(user, room, game.dice(room), seeded(`${seed} ${user} ${room}`))));
  }
  t.after(() => Promise.all(pages.map((page) => (page.isStopped = true) && page.handle.close())));
  const counts = () => ROOMS.map((room) => pages.reduce((sum, page) => sum + (page.room === room ? page.outcomes.length : 0), 0));
  const play = (before = counts()) => until(() => counts().every((count, i) => count >= before[i] + CALLS_BETWEEN_FAULTS / ROOMS.length));

  const faults = FAULTS.map((fault) => [random(), fault]).sort(([a], [b]) => a - b).map(([, fault]) => fault);
  for (const fault of faults) {
    await play();
    await fleet.inflict(fault, `dice:${ROOMS[Math.floor(random() * ROOMS.length)]}`);
  }
  await play();
  for (const page of pages) page.isStopped = true;
  await Promise.all(pages.map(({ done }) => done));
  t.diagnostic(`seed ${seed}: ${counts().join(" and ")} calls, and the faults ${faults.join(", ")}`);

  for (const room of ROOMS) {
    const { log } = await fleet.stored(`dice:${room}`);
    for (const page of pages.filter((page) => page.room === room)) {
      await until(() => page.handle.state.count >= log.length);
      page.check(log);
    }
    await until(async () => (await fleet.stored(`ledger:${room}`))?.tokens.length >= log.length);
    assert.deepEqual((await fleet.stored(`ledger:${room}`)).tokens, log.map(([, , token]) => token));
  }
});
