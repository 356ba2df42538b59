import assert from "node:assert/strict";
import { test } from "node:test";
import { auto } from "../../client/auto.js";
import { connect, createRoom } from "../../client/client.js";
import { ACK, CLOSE, CONNECT, CONNECTED, DATA, GAP, GO_AWAY, HEARTBEAT, HEARTBEAT_ACK, HELLO, decode, encode } from "../../codec.js";
import { APP } from "../fake.js";
/** @import { TestContext } from "node:test" */
/** @import { Frame } from "../../codec.js" */

/**
 * @typedef {object} Node
 * @property {number} rtt
 * @property {number} [jitter]
 * @property {(now: number) => boolean} [isReady]
 * @property {boolean} [unlisted] the list of regions omits it
 * @property {boolean} [silent] it answers nothing
 * @property {boolean} [refuses] it closes each connection after Connect
 * @property {boolean} [immovable] its backend cannot resume
 * @property {Frame[]} [greeting] follows Connected
 */

let worlds = 0;

/** In-memory nodes at a distance, in fake time. Each world has its own host names, because a process shares its probes. */
class World {
  now = 0;
  /** What clients did, as "probe NODE", "join NODE" and so on. @type {string[]} */
  log = [];
  /** @type {{ name: string, frames: Frame[], closed: boolean, say(...frames: Frame[]): void }[]} */
  sockets = [];
  /** The least delay of a timer, which a browser raises in a background tab. */
  throttle = 0;
  /** @type {Set<{ at: number, run: () => void, every?: number }>} */
  #timers = new Set();
  #domain = `.world-${++worlds}`;
  #random = 1;

  /** @param {TestContext} t @param {Record<string, Node>} nodes */
  constructor(t, nodes) {
    this.nodes = nodes;
    const { setTimeout, setInterval, clearTimeout, clearInterval } = globalThis, clear = (/** @type {any} */ timer) => this.#timers.delete(timer);
    /** @typedef {(...values: unknown[]) => void} Run */
    Object.assign(globalThis, { // a mock would record millions of calls
      setTimeout: (/** @type {Run} */ run, time = 0, /** @type {unknown[]} */ ...values) => this.#after(Math.max(time, this.throttle), () => run(...values)),
      setInterval: (/** @type {Run} */ run, every = 0) => Object.assign(this.#after(every, run), { every }),
      clearTimeout: clear, clearInterval: clear,
    });
    const dateNow = Date.now, { random } = Math;
    Math.random = () => (this.#random = this.#random * 16807 % 2147483647) / 2147483647;
    performance.now = () => this.now;
    Date.now = () => 1e12 + this.now;
    t.after(() => {
      Object.assign(globalThis, { setTimeout, setInterval, clearTimeout, clearInterval });
      Date.now = dateNow;
      Math.random = random;
      delete performance.now;
    });
    t.mock.method(globalThis, "fetch", (/** @type {string} */ url) => this.#fetch(new URL(url)));
  }

  /** @param {string} name */
  url = (name) => `http://${name}${this.#domain}:80`;
  /** @param {string} entry */
  count = (entry) => this.log.filter((line) => line.startsWith(entry)).length;

  /** @param {number} time @param {() => void} run */
  #after(time, run) {
    const timer = { at: this.now + time, run };
    this.#timers.add(timer);
    return timer;
  }

  /** @param {string} name @param {() => void} run */
  #answer(name, run) {
    const { rtt, jitter = 0, silent } = this.nodes[name];
    if (!silent) this.#after(rtt + Math.random() * jitter, run);
  }

  /** @param {URL} url */
  async #fetch({ hostname, pathname }) {
    const [name] = hostname.split(".");
    this.log.push(`${pathname === "/readyz" ? "probe" : pathname.split("/").at(-1)} ${name}`);
    await new Promise((resolve) => this.#answer(name, () => resolve(undefined)));
    const ok = this.nodes[name].isReady?.(this.now) ?? true;
    const regions = Object.keys(this.nodes).filter((host) => !this.nodes[host].unlisted).map((host) => ({ host: host + this.#domain, port: 80 }));
    return { ok, json: async () => pathname.endsWith("/ping") ? regions : ok ? { status: "ok", token: "t", stateId: "1" } : { code: "not_ready" } };
  }

  /** @param {string} url */
  #openSocket(url) {
    const [name] = new URL(url).hostname.split("."), node = this.nodes[name];
    let hello = [...HELLO];
    /** @type {any} */
    const socket = {
      name, frames: [], closed: false,
      close: () => socket.closed = true,
      say: (/** @type {Frame[]} */ ...frames) => {
        socket.onmessage({ data: Uint8Array.from([...hello, ...frames.flatMap((frame) => [...encode(frame)])]) });
        hello = [];
      },
      send: (/** @type {Uint8Array} */ bytes) => {
        const frame = decode(bytes.subarray(socket.frames.length ? 4 : 4 + HELLO.length)), { type, seq, size, next, seen } = frame;
        socket.frames.push(frame);
        if (type === HEARTBEAT) this.#answer(name, () => socket.say({ type: HEARTBEAT_ACK, seq, size: node.immovable ? 0 : size }));
        if (type !== CONNECT) return;
        this.log.push("join " + name);
        const reply = node.refuses ? [{ type: CLOSE, code: 1012 }] : [{ type: CONNECTED, next, down: seen + 1 }, ...node.greeting ?? []];
        this.#answer(name, () => socket.say(...reply));
      },
    };
    this.#answer(name, () => socket.onopen());
    this.sockets.push(socket);
    return socket;
  }

  /** Connects a client that lists all nodes. @param {object} [options] */
  join(options) {
    const WebSocket = new Proxy(class {}, { construct: (_, [url]) => this.#openSocket(url) });
    const room = connect({ nodes: Object.keys(this.nodes).map(this.url), app: APP, room: "lobby", token: "t", WebSocket, ...options });
    const client = { room, events: /** @type {string[]} */ ([]), at: 0 };
    /** @param {string} event */
    const record = (event) => {
      client.events.push(event);
      client.at = this.now;
    };
    room.on("status", record);
    room.on("gap", () => record("gap"));
    room.on("message", (message) => record(String(message)));
    room.on("moved", ({ node }) => record("moved " + new URL(node).hostname.split(".")[0]));
    return client;
  }

  /** Lets time pass, or less if the condition becomes true. @param {number} time @param {() => unknown} [until] */
  async run(time, until) {
    for (const end = this.now + time; ;) {
      await new Promise(setImmediate);
      if (until?.()) return;
      const [timer] = [...this.#timers].sort((a, b) => a.at - b.at);
      this.now = Math.min(timer?.at ?? end, end);
      if (this.now === end) return;
      if (timer.every) timer.at += Math.max(timer.every, this.throttle);
      else this.#timers.delete(timer);
      timer.run();
    }
  }
}

/** @param {number} seq @param {string} text */
const message = (seq, text) => ({ type: DATA, seq, payload: new TextEncoder().encode(text) });

test("clients return to the nearest node once it has been ready, one after another, and share their probes", async (t) => {
  const world = new World(t, { fra: { rtt: 280 }, iad: { rtt: 200 }, syd: { rtt: 15, isReady: (now) => now > 5000 } });
  const clients = Array.from({ length: 20 }, () => world.join());
  await world.run(60_000);
  for (const { events } of clients) assert.deepEqual(events, ["connected", "moved syd"]);
  const times = clients.map(({ at }) => at);
  assert.ok(Math.min(...times) > 15_000 && Math.max(...times) - Math.min(...times) > 8000, String(times));
  const probes = world.count("probe");
  assert.ok(probes < 70, `${probes} probes`);
  await world.run(60_000);
  assert.equal(world.count("probe"), probes);
});

test("a client returns to its former node, although that was slow after its restart", async (t) => {
  const world = new World(t, { near: { rtt: 15 }, far: { rtt: 200 } });
  const { events } = world.join();
  await world.run(5000);
  world.nodes.near.rtt = 400;
  world.sockets[0].say({ type: GO_AWAY, code: 1001 });
  await world.run(20_000);
  world.nodes.near.rtt = 15;
  await world.run(40_000);
  assert.deepEqual(events, ["connected", "moved far", "moved near"]);
});

test("a client that has joined during an outage returns, although its node was slow after the restart", async (t) => {
  const world = new World(t, { far: { rtt: 200 }, near: { rtt: 400, isReady: (now) => now > 5000 } });
  const { events } = world.join();
  await world.run(20_000);
  world.nodes.near.rtt = 15;
  await world.run(40_000);
  assert.deepEqual(events, ["connected", "moved near"]);
});

test("clients with one name return, although their requests to it keep reaching the far node", async (t) => {
  const world = new World(t, { name: { rtt: 15, unlisted: true }, near: { rtt: 15, unlisted: true } });
  const clients = Array.from({ length: 20 }, () => world.join({ nodes: world.url("name") }));
  await world.run(1000);
  world.nodes.name.rtt = 200;
  for (const socket of [...world.sockets]) socket.say({ type: GO_AWAY, code: 1001 });
  await world.run(10_000);
  world.nodes.near.unlisted = false;
  await world.run(50_000);
  for (const { events } of clients) assert.deepEqual(events, ["connected", "moved near"]);
  assert.ok(world.count("ping") < 40, `${world.count("ping")} requests for the regions`);
});

test("auto finds a region that was down at first, and slow after that", async (t) => {
  const world = new World(t, { fra: { rtt: 280 }, syd: { rtt: 400, unlisted: true } });
  const { events } = world.join({ nodes: auto(world.url("fra")) });
  await world.run(5000);
  world.nodes.syd.unlisted = false;
  await world.run(15_000);
  world.nodes.syd.rtt = 15;
  await world.run(40_000);
  assert.deepEqual(events, ["connected", "moved syd"]);
});

test("the first connection works until the second has the session, and no message is lost or repeated", async (t) => {
  const world = new World(t, { far: { rtt: 200 }, near: { rtt: 15, immovable: true } });
  const { room, events } = world.join();
  await world.run(60_000, () => world.count("join near"));
  await world.run(1000);
  const [far, near] = world.sockets;
  room.send("up");
  far.say({ type: ACK, seq: 1 }, message(1, "one"));
  await world.run(1);
  far.say({ type: HEARTBEAT, seq: 1 });
  assert.deepEqual([far.frames.at(-1)?.type, far.frames.at(-1)?.seq], [HEARTBEAT_ACK, 0], "the backend must keep message 1");
  near.say(message(1, "one"), message(2, "two"));
  assert.deepEqual([events, far.closed], [["connected", "one"], false]);
  world.nodes.near.immovable = false;
  await world.run(1000);
  assert.deepEqual([events, far.closed], [["connected", "one", "moved near", "two"], true]);
  assert.deepEqual(near.frames.filter(({ type }) => type === DATA).map(({ seq }) => seq), [1]);
});

test("a GoAway during a trial ends it without ending the session", async (t) => {
  const world = new World(t, { far: { rtt: 200 }, near: { rtt: 15, immovable: true } });
  const { events } = world.join();
  await world.run(60_000, () => world.count("join near"));
  const [far, trial] = world.sockets;
  far.say({ type: GO_AWAY, code: 1001 });
  await world.run(1000);
  assert.deepEqual([events, trial.closed, trial.frames.some(({ type }) => type === CLOSE)], [["connected", "moved near"], true, false]);
});

test("a client in a background tab returns too", async (t) => {
  const world = new World(t, { far: { rtt: 200 }, near: { rtt: 15 } });
  const { events } = world.join();
  await world.run(1000);
  world.throttle = 1000;
  await world.run(60_000);
  assert.deepEqual(events, ["connected", "moved near"]);
});

/** The own node, the other one, the most probes and trials, and options. @type {Record<string, [Node, Node, number, number, object?]>} */
const innocent = {
  "with stayAtNode": [{ rtt: 200 }, { rtt: 15 }, 0, 0, { stayAtNode: true }],
  "that is near": [{ rtt: 15 }, { rtt: 1 }, 0, 0],
  "if its backend cannot resume": [{ rtt: 200, immovable: true }, { rtt: 15 }, 0, 0],
  "in a region with two nodes": [{ rtt: 60 }, { rtt: 55 }, 3, 0],
  "on a last mile with jitter": [{ rtt: 50, jitter: 80 }, { rtt: 50, jitter: 80 }, 10, 0],
  "if the near one only listens": [{ rtt: 200 }, { rtt: 15, isReady: () => false }, 60, 0],
  "if the near one flaps": [{ rtt: 200 }, { rtt: 15, isReady: (now) => now % 14_000 < 10_000 }, 300, 0],
  "if the near one refuses it": [{ rtt: 200 }, { rtt: 15, refuses: true }, 300, 5],
  "if the near one has a gap": [{ rtt: 200 }, { rtt: 15, greeting: [{ type: GAP, index: 1, seq: 2 }] }, 300, 5],
};
for (const [name, [own, other, probes, trials, options]] of Object.entries(innocent)) {
  test("a client stays at its node " + name, async (t) => {
    const world = new World(t, { own, other });
    const { events } = world.join(options);
    await world.run(660_000);
    const sent = world.count("probe");
    await world.run(120_000);
    assert.deepEqual([events, world.count("probe")], [["connected"], sent]);
    assert.ok(sent <= probes && world.count("join other") <= trials, `${sent} probes, ${world.count("join other")} trials`);
  });
}

test("a client behind a load balancer sends no probes", async (t) => {
  const world = new World(t, { balancer: { rtt: 90 } });
  world.join();
  await world.run(120_000);
  assert.deepEqual(world.log, ["join balancer"]);
});

test("a silent first node delays a client by half a second, and a remembered login by as much again", async (t) => {
  for (const remember of [false, true]) await t.test(`remember: ${remember}`, async (t) => {
    const world = new World(t, { silent: { rtt: 0, silent: true }, other: { rtt: 10 } });
    const client = world.join({ token: undefined, remember });
    await world.run(2000);
    assert.deepEqual([client.events, client.at], [["connected"], remember ? 1030 : 530]);
  });
});

test("a quick node that refuses does not keep the client from a slow one", async (t) => {
  const world = new World(t, { slow: { rtt: 900 }, quick: { rtt: 10, refuses: true } });
  const { room } = world.join();
  await world.run(4000);
  assert.deepEqual([room.status, room.node], ["connected", world.url("slow")]);
});

test("on the first visit, auto logs in, creates and joins in the nearest region", async (t) => {
  const world = new World(t, { fra: { rtt: 280 }, gone: { rtt: 0, silent: true }, iad: { rtt: 200 }, syd: { rtt: 15 } });
  const nodes = auto(world.url("fra")), client = world.join({ nodes, token: undefined });
  createRoom({ nodes, app: APP, token: "t" });
  await world.run(30_000);
  assert.deepEqual(world.log.filter((line) => !/^(ping|livez)/.test(line)).sort(), ["anonymous syd", "create syd", "join syd"]);
  assert.ok(client.at < 400, `joined after ${client.at} ms`);
});

test("auto waits only briefly for regions that are silent", async (t) => {
  const world = new World(t, { seed: { rtt: 50 }, gone: { rtt: 0, silent: true } });
  const nodes = auto(world.url("seed")), client = world.join({ nodes });
  await world.run(49.9);
  world.nodes.seed.silent = true;
  await world.run(100);
  world.nodes.seed.silent = false;
  await world.run(1000);
  assert.deepEqual([client.events, client.at], [["connected"], 400]);
});
