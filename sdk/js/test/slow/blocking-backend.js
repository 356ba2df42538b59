// A backend for blocking.test.js, whose rooms block its event loop in various ways.

import { execFileSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { memoryBucket } from "../../backend/testing/backend.js";
import { RealtimeRoom, Room, call, input, isDryRun, task } from "../../rooms/server/rooms.js";
import { note, serveInFleet } from "./typed-process.js";

const { TUNNEL, USES_TLS, TIMEOUT = "5000" } = process.env;
const NAP = new Int32Array(new SharedArrayBuffer(4));

/** Blocks like any loop, but spares the CPU. The time of a suspension does not count. */
function spin(ms = Infinity) {
  note("any", "spin");
  for (let left = ms; left > 0;) {
    const start = Date.now();
    Atomics.wait(NAP, 0, 0, 20);
    const elapsed = Date.now() - start;
    left -= elapsed < 5000 ? elapsed : 0;
  }
}

class Table extends Room {
  state = { moves: 0, broken: "", failures: [] };
  move = call(() => ++this.state.moves);
  loop = call(() => spin());
  loopAfterAwait = call(async () => {
    await sleep(10);
    spin();
  });
  loopOfAwaits = call(async () => {
    note("any", "spin");
    for (;;) await null;
  });
  loopOfNativeCalls = call(() => {
    note("any", "spin");
    for (;;) execFileSync("sleep", ["2"]);
  });
  breakView = call(() => void (this.state.broken = "view"));
  startJob = call(() => void this.job.start(null));
  job = task({ work: () => spin(), failed: ({ message }) => void this.state.failures.push(message) });

  startSteps = call(() => void Array.from({ length: 4 }, () => this.steps.start(null)));
  steps = task({
    async work() {
      spin(1000);
      await null;
      spin(1000);
    },
    done: () => void this.state.moves++,
  });
  think = call(() => spin(4500));
  thinkLong = call(() => spin(8000));
  wait = call(async () => {
    spin(0);
    await sleep(3000);
    await sleep(100);
  });
  // No JavaScript runs meanwhile, as in a garbage collection.
  collect = call(() => void execFileSync("sleep", ["8"]));

  serverLoop() {
    spin();
  }

  view() {
    if (this.state.broken === "view" || isDryRun()) spin();
    return this.state;
  }
}

class Arena extends Room {
  tickEvery = 20;
  state = {};
  tick() {
    spin();
  }
}

class Rink extends RealtimeRoom {
  state = { ticks: 0, isStuck: false };
  view() { return this.state.ticks; }
  loop = input(() => spin());
  thinkAndBreak = input(() => {
    spin(2500);
    this.state.isStuck = true;
  });

  tick() {
    this.state.ticks++;
    if (this.state.isStuck) spin();
  }
}

const chat = {
  save: () => "",
  async message(room, session, message) {
    for (let step = 0; String(message) === "work"; step++) await room.work("step", String(step), () => Atomics.wait(NAP, 0, 0, 20));
    if (String(message) === "timer") return void setTimeout(spin, 10);
    if (String(message) !== "loop") return session.send(message);
    session.send("the tunnel is now writing");
    await new Promise(setImmediate);
    spin();
  },
};

const tls = { ciphers: "PSK+HIGH", pskCallback: () => ({ psk: Buffer.alloc(32), identity: "test" }), checkServerIdentity() {} };
const network = TUNNEL && { nodes: TUNNEL, fixedNodes: true, plain: !USES_TLS, tls };
const store = process.permission && memoryBucket(); // the permission model forbids fsync
await serveInFleet({ table: Table, arena: Arena, rink: Rink, chat }, { functionTimeout: TIMEOUT === "default" ? undefined : Number(TIMEOUT), store, ...network });
