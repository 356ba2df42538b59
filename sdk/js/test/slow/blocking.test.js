// Code that blocks the event loop, with backends that are processes and a node as in production.

import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import net from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import tls from "node:tls";
import WebSocket from "ws";
import { issueToken } from "../../backend/backend.js";
import { connect as connectPlain } from "../../client/client.js";
import { connect } from "../../rooms/page/play.js";
import { LONG_GRACE, startNode, startServingNode, until } from "../node.js";
import { Fleet } from "./typed-fleet.js";

console.warn = () => {};
const [node, devNode] = await Promise.all([startServingNode(), startNode(LONG_GRACE)]);

/** Terminates TLS in front of the tunnel port. A pre-shared key needs no certificate. */
async function startTLSProxy() {
  const server = tls.createServer({ ciphers: "PSK+HIGH", pskCallback: () => Buffer.alloc(32) }, (socket) => {
    pipeline(socket, net.connect(Number(node.tunnel.split(":")[1]), "127.0.0.1"), socket, () => {});
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return `127.0.0.1:${server.address().port}`;
}

/** The flags of Node's permission model that a backend needs. Their names depend on the version. */
const RESTRICTED = ["--permission", "--experimental-permission", "--allow-fs-read=*", "--allow-fs-write=*", "--allow-worker", "--allow-net"]
  .filter((flag) => process.allowedNodeEnvironmentFlags.has(flag));

const secureTunnel = await startTLSProxy();

class Game extends Fleet {
  stderr = "";
  exits = 0;
  #t;

  constructor(t, node, env) {
    super(t, node, "blocking-backend.js", env);
    this.#t = t;
  }

  async add(env, execArgv) {
    const child = await this.start(env, { execArgv, stdio: ["ignore", "ignore", "pipe", "ipc"] });
    child.stderr.on("data", (text) => this.stderr += text);
    return child.on("close", () => this.exits++);
  }

  access(user) {
    return { nodes: this.url, app: this.app, token: issueToken(this.secret, { user }), WebSocket };
  }

  async as(user) {
    const game = await connect(this.access(user));
    this.#t.after(() => game.close());
    return game;
  }

  get spins() {
    return this.journal("any", "spin").length;
  }

  async why(room) {
    return JSON.parse(await this.command("rooms", "why", room, "--json"));
  }

  crashOf(room) {
    return until(async () => (await this.why(room).catch(() => {}))?.room.crash);
  }
}

/** Starts two backends, so that a blocking input has somewhere to spread. */
async function startGame(t, { backends = 2, env = { TUNNEL: node.tunnel } } = {}) {
  const game = new Game(t, node, env);
  await node.createApp(game.secret);
  for (let i = 0; i < backends; i++) await game.add();
  return game;
}

/** Checks that the game still works, and that the loop has cost it one backend. */
async function checkOnePause(game) {
  await until(() => game.exits);
  assert.equal(await (await game.as("zoe")).table("healthy").move(), 1);
  assert.deepEqual({ spins: game.spins, exits: game.exits }, { spins: 1, exits: 1 }, game.stderr);
}

describe("an endless loop costs one backend", { concurrency: 3 }, () => {
  for (const name of ["loop", "loopAfterAwait"]) {
    test(`in the call ${name}, whose caller gets an error`, async (t) => {
      const game = await startGame(t), table = (await game.as("ann")).table("1");
      await table.move();
      const failed = assert.rejects(table[name](), { outcome: "unknown" });
      await until(async () => (await game.why("table:1")).waiting?.function === `table.${name}`);
      await failed;
      assert.equal(await table.move(), 2);
      await checkOnePause(game);
      assert.match(game.stderr, new RegExp(`^trunkline: table.${name} of room "table:1" .* has blocked .*\\n(.*Atomics.*\\n)? +at spin .*blocking-backend`));
      assert.match(await game.command("rooms", "why", "table:1"), new RegExp(`"table.${name}" blocked a backend`));
    });
  }

  for (const name of ["loopOfAwaits", "loopOfNativeCalls"]) {
    test(`in the call ${name}`, async (t) => {
      const game = await startGame(t);
      await assert.rejects((await game.as("ann")).table("1")[name](), { outcome: "unknown" });
      await checkOnePause(game);
      assert.equal((await game.crashOf("table:1")).function, `table.${name}`);
    });
  }

  test("in a call that the player repeats, who is locked out with an error after the second loop", async (t) => {
    const game = await startGame(t), table = (await game.as("ann")).table("1");
    await Promise.all([1, 2, 3].map(() => assert.rejects(table.loop(), { outcome: "unknown" })));
    assert.equal(await table.move(), 1);
    await checkOnePause(game);

    await game.add();
    await assert.rejects(table.loop(), { outcome: "unknown" });
    assert.match(table.error.message, /has blocked the backend/);
    assert.equal(await (await game.as("bob")).table("1").move(), 2);
  });

  test("in a timer, whose room is quarantined only briefly, because other rooms may share the timer", async (t) => {
    const game = await startGame(t), chat = connectPlain({ ...game.access("ann"), room: "chat:1" });
    chat.send("timer");
    const { function: name, time, retryAt } = await game.crashOf("chat:1");
    await chat.close();
    assert.deepEqual([name, Date.parse(retryAt) - Date.parse(time)], ["a callback of message", 15_000]);
  });

  test("in a handler that starts short work forever", async (t) => {
    const game = await startGame(t), chat = connectPlain({ ...game.access("ann"), room: "chat:1" });
    t.after(() => chat.close());
    chat.send("work");
    const { handler, action } = await game.crashOf("chat:1");
    assert.deepEqual([handler, action], ["message", "message_dropped"]);
  });

  test("with a single backend, whose next process does not run the call", async (t) => {
    const game = await startGame(t, { backends: 1 }), table = (await game.as("ann")).table("1");
    const failed = assert.rejects(table.loop(), { outcome: "unknown" });
    await until(() => game.exits);
    await game.add();
    await failed;
    await checkOnePause(game);
  });

  test("by default, even if NODE_OPTIONS preloads a module that fails in a worker", async (t) => {
    const preload = join(node.dir, "preload.cjs");
    writeFileSync(preload, 'if (!require("node:worker_threads").isMainThread) throw new Error("the port is in use");');
    const game = await startGame(t, { env: { TUNNEL: node.tunnel, TIMEOUT: "default", NODE_OPTIONS: `--require=${preload}` } });
    await assert.rejects((await game.as("ann")).table("1").loop(), { outcome: "unknown" });
    await checkOnePause(game);
    assert.match(game.stderr, /has blocked the backend for 15 s/);
  });

  test("in a view, whose room is quarantined", async (t) => {
    const game = await startGame(t);
    await assert.rejects((await game.as("ann")).table("1").breakView(), { outcome: "unknown" });
    const { action, function: name, time, retryAt } = await game.crashOf("table:1");
    assert.deepEqual([action, name, Date.parse(retryAt) - Date.parse(time)], ["quarantined", "table.view", 86_400_000]);
    await checkOnePause(game);
  });

  test("in a tick, whose room is quarantined", async (t) => {
    const game = await startGame(t);
    (await game.as("ann")).arena("1").joined.catch(() => {});
    const { action, function: name } = await game.crashOf("arena:1");
    assert.deepEqual([action, name], ["quarantined", "arena.tick"]);
    await checkOnePause(game);
  });

  test("in an input, whose sender is locked out in every tab while the others play on", async (t) => {
    const game = await startGame(t), [ann, bob] = [(await game.as("ann")).rink("1"), (await game.as("bob")).rink("1")];
    await Promise.all([ann.joined, bob.joined]);
    await bob.loop();
    await until(() => bob.status === "closed");
    assert.match(bob.error.message, /has blocked the backend/);
    await assert.rejects((await game.as("bob")).rink("1").joined, /has blocked the backend/);

    const ticks = ann.state;
    await until(() => ann.state > ticks + 10);
    const { action, function: name } = await game.crashOf("rink:1");
    assert.deepEqual([action, name], ["user_refused", "rink.loop"]);
    await checkOnePause(game);
  });

  test("in a tick after a slow input, whose sender is not blamed", async (t) => {
    const game = await startGame(t), rink = (await game.as("ann")).rink("1");
    await rink.joined;
    await rink.thinkAndBreak();
    const { action, function: name } = await game.crashOf("rink:1");
    assert.deepEqual([action, name], ["quarantined", "rink.tick"]);
  });

  test("in a task, which fails while its room keeps running", async (t) => {
    const game = await startGame(t), table = (await game.as("ann")).table("1");
    table.startJob().catch(() => {});
    assert.match(await until(() => table.state?.failures[0]), /^table.job blocked a backend/);
    await checkOnePause(game);
  });

  test("in a server call, which is refused from then on", async (t) => {
    const game = await startGame(t), wallet = game.connectServer({ timeout: 20_000 }).table("1");
    await assert.rejects(wallet.serverLoop());
    assert.equal((await game.crashOf("table:1")).action, "request_refused");
    await checkOnePause(game);
  });

  test("in a dry run, which is not held against the real room", async (t) => {
    const game = await startGame(t, { backends: 1 }), table = (await game.as("ann")).table("1");
    await table.move();
    const { name } = await game.add();
    await assert.rejects(game.command("rollout", name));
    await checkOnePause(game);
    assert.equal(await table.move(), 2);
  });

  for (const [transport, env] of Object.entries({ TLS: { TUNNEL: secureTunnel, USES_TLS: "1" }, WebSocket: {} })) {
    test(`in a plain handler, during a write to a ${transport} tunnel`, async (t) => {
      const game = await startGame(t, { env }), chat = connectPlain({ ...game.access("ann"), room: "chat:1" }), received = [];
      t.after(() => chat.close());
      chat.on("message", (message) => received.push(String(message)));
      chat.send("before");
      await until(() => received.length);
      chat.send("loop");
      await new Promise((resolve) => chat.on("lost", resolve));
      chat.send("after");
      await until(() => received.includes("after"));
      await checkOnePause(game);
    });
  }
});

describe("the watchdog spares", { concurrency: 5 }, () => {
  test("a function that returns in time, which runs once and keeps its backend", async (t) => {
    const game = await startGame(t), table = (await game.as("ann")).table("1");
    await table.think();
    assert.deepEqual([game.spins, game.exits, (await game.why("table:1")).assignments.length], [1, 0, 1]);
  });

  test("functions that exceed the limit only together", async (t) => {
    const game = new Game(t, devNode);
    await game.add();
    const table = (await game.as("ann")).table("1");
    await table.startSteps();
    await until(() => table.state.moves === 4 || game.exits);
    assert.equal(game.exits, 0, game.stderr);
  });

  const cases = {
    "a backend that has turned the limit off": { env: { TIMEOUT: "Infinity" }, call: "thinkLong" },
    "a backend under Node's permission model": { execArgv: RESTRICTED, call: "think" },
    "a backend that accepts a debugger": { execArgv: ["--inspect=127.0.0.1:0"], call: "thinkLong" },
    "a pause in which no JavaScript runs": { call: "collect" },
    "a process that is suspended in a function": { call: "think", isSuspended: true },
    "a process that is suspended in an await": { call: "wait", isSuspended: true },
  };
  for (const [name, { env, execArgv, call, isSuspended }] of Object.entries(cases)) {
    test(name, async (t) => {
      const game = new Game(t, devNode), child = await game.add(env, execArgv);
      const done = (await game.as("ann")).table("1")[call]();
      if (isSuspended) {
        await until(() => game.spins);
        await sleep(2500); // until the watchdog is counting
        child.kill("SIGSTOP");
        await sleep(7000);
        child.kill("SIGCONT");
      }
      await Promise.race([done, once(child, "exit")]);
      assert.equal(child.signalCode, null, game.stderr);
    });
  }
});
