// The page's part with the real client: logins, broken connections, React, and the example.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { build } from "esbuild";
import { Activity, StrictMode, createElement, useEffect } from "react";
import { createRoot } from "react-dom/client";
import WebSocket from "ws";
import { z } from "zod";
import { issueToken } from "../../backend/backend.js";
import { memoryBucket } from "../../backend/testing/backend.js";
import { connect, isRefusal, locate } from "../../rooms/page/client.js";
import { useRoom } from "../../rooms/page/react.js";
import { Room, call, event, handlersOf, refuse, serve } from "../../rooms/server/rooms.js";
import { App, BINARY, LONG_GRACE, startNode, until } from "../node.js";
import { typedProject } from "../typed.js";

const node = await startNode(LONG_GRACE);
let viewIsBroken = false, joinIsBroken = false, onClaim;

class Counter extends Room {
  state = { count: 0, log: [] };
  rang = event();
  view() {
    if (viewIsBroken) throw new Error("a bug in the view");
    return this.state;
  }
  join() {
    if (joinIsBroken) throw new Error("a bug in join");
    if (this.id === "private") return refuse("private");
    this.state.log.push(`+${this.userName}`);
  }
  leave() {
    this.state.log.push("-");
  }
  add = call(z.number(), (amount) => this.state.count += amount);
  claim = call(() => {
    onClaim();
    this.delete();
    return "claimed";
  });
  ring = call(() => this.rang.send());
}

class Made extends Counter {
  create = call(() => {});
}

async function startApp(t, options) {
  const app = new App(t, node);
  app.backend = app.serve(handlersOf({ counter: Counter, made: Made }, options), { store: memoryBucket(), ...options });
  await app.backend.ready;
  app.enter = async (options) => {
    const game = await connect({ nodes: `http://${node.client}`, app: app.id, WebSocket, ...options });
    t.after(() => game.close());
    return game;
  };
  app.as = (user, options) => app.enter({ token: () => issueToken(app.secret, { user, name: user }), ...options });
  return app;
}

test("a guest knows her ID before she joins, and each connect outside a browser is another guest", async (t) => {
  const app = await startApp(t, { login: { anonymous: {}, nickname: {} } });
  const ann = await app.enter({ nickname: "Ann" }), other = await app.enter();
  assert.ok(ann.user && other.user && ann.user !== other.user);
  assert.deepEqual((await ann.counter(ann.user).joined).log, ["+Ann"]);
  assert.ok(await ann.counter("private").add(1).catch((error) => isRefusal(error) && error.code === "private"));
});

test("connect waits for a node that is down, and rejects a wrong address", async (t) => {
  const app = await startApp(t), proxy = await app.proxy(node.client);
  const warn = t.mock.method(console, "warn", () => proxy.down = false);
  proxy.down = true;
  assert.ok((await app.enter({ nodes: `http://${proxy.address}` })).user);
  assert.match(warn.mock.calls[0].arguments[0], /cannot log in, trying again/);
  await assert.rejects(app.enter({ nodes: "example" }), /must begin with http/);
  await assert.rejects(app.enter({ app: "no-app" }), ({ status }) => status >= 400 && status < 500);
});

test("a page finds its game on its own host", (t) => {
  assert.equal(locate().nodes, "http://localhost:8080/");
  globalThis.location = { origin: "https://game.example.com" };
  t.after(() => delete globalThis.location);
  assert.deepEqual([locate({ nodes: undefined }).nodes, locate({ nodes: "/node" }).nodes], ["https://game.example.com/", "https://game.example.com/node"]);
  assert.deepEqual(locate({ nodes: ["https://eu.example.com"], app: "id" }), { nodes: ["https://eu.example.com"], app: "id" });
  assert.equal(locate({ nodes: " https://eu.example.com\r\n" }).nodes, "https://eu.example.com");
  for (const nodes of ["edge.example.com", "//edge.example.com", "edge.example.com:443", "wss://edge.example.com"]) {
    assert.throws(() => locate({ nodes }), /must begin with http:\/\/ or https:\/\//);
  }
});

test("a page whose session has expired gets the whole view again, and its waiting call runs once", async (t) => {
  const app = await startApp(t, { rejoinWait: 1 }), proxy = await app.proxy(node.client);
  const ann = (await app.as("ann", { nodes: `http://${proxy.address}` })).counter("1"), bob = (await app.as("bob")).counter("1");
  await ann.add(1);
  proxy.down = true;
  proxy.cut();
  await until(() => ann.status === "reconnecting" && bob.state?.log.includes("-"));
  const added = ann.add(10);
  await bob.add(100);
  proxy.down = false;
  assert.deepEqual([await added, ann.status, ann.state.count], [111, "connected", 111]);
});

for (const kind of ["counter", "made"]) {
  test(`a client waits with join-failed until the join of a ${kind} room works`, async (t) => {
    const app = await startApp(t), seen = [];
    t.mock.method(console, "warn", () => {});
    t.after(() => joinIsBroken = false);
    joinIsBroken = true;
    const room = (await app.as("ann"))[kind]("1");
    room.subscribe(() => seen.push(room.waiting));
    if (kind === "made") await room.create();
    await until(() => console.warn.mock.callCount() >= 3);
    assert.deepEqual([room.status, room.error, seen.slice(seen.indexOf("join-failed"))], ["connecting", undefined, ["join-failed"]]);
    joinIsBroken = false;
    assert.deepEqual([await room.add(1), room.waiting, room.state.log], [1, undefined, ["+ann"]]);
  });
}

test("while a view throws, its user stays online, and her call resolves when the view works again", async (t) => {
  const app = await startApp(t), counter = (await app.as("ann")).counter("1");
  await counter.joined;
  viewIsBroken = true;
  const added = counter.add(1);
  await until(() => app.log.includes("a bug in the view"));
  viewIsBroken = false;
  assert.deepEqual([await added, counter.state], [1, { count: 1, log: ["+ann"] }]);
});

test("a call that deletes its room runs once if the page misses the reply, and gives its result if the page is soon back", async (t) => {
  for (const [rejoinWait, outcome] of [[60_000, "claimed"], [1, "unknown"]]) {
    const app = await startApp(t, { rejoinWait }), proxy = await app.proxy(node.client);
    const counter = (await app.as("ann", { nodes: `http://${proxy.address}` })).counter("1");
    let runs = 0;
    onClaim = () => {
      runs++;
      proxy.down = true;
      proxy.cut();
    };
    const claimed = counter.claim().catch((error) => error.outcome);
    await until(() => runs && counter.status === "reconnecting" && (rejoinWait > 1 || !app.backend.rooms.length));
    proxy.down = false;
    assert.deepEqual([await claimed, runs, counter.error.code], [outcome, 1, "deleted"]);
  }
});

/** Renders a component without elements under StrictMode. React needs no more of a DOM than this. */
function mount(t, Component) {
  Object.assign(globalThis, { IS_REACT_ACT_ENVIRONMENT: false, window: { HTMLIFrameElement: class {} } });
  t.after(() => delete globalThis.window);
  const root = createRoot({ nodeType: 1, tagName: "DIV", addEventListener() {}, ownerDocument: { addEventListener() {} } });
  return { root, render: (props, mode = "visible") => root.render(createElement(StrictMode, null, createElement(Activity, { mode }, createElement(Component, props)))) };
}

test("under StrictMode, the hook joins once, renders each change, follows its ID, and leaves with its component", async (t) => {
  const app = await startApp(t), game = await app.as("ann"), watcher = (await app.as("bob")).counter("1"), adds = new Set();
  await watcher.joined;
  let counter, rings = 0;
  function View({ id }) {
    counter = useRoom(game.counter, id);
    const { on, add, state } = counter;
    useEffect(() => on("rang", () => rings++), [on]);
    useEffect(() => void (state && adds.add(add)), [add, state]);
  }
  const { root, render } = mount(t, View), logIs = (text) => until(() => watcher.state.log.join("") === text);

  render({ id: "1" });
  await until(() => counter);
  await Promise.all([counter.add(2), counter.ring()]);
  await until(() => counter.state?.count === 2);
  assert.deepEqual([counter.status, counter.state.log, rings, adds.size], ["connected", ["+bob", "+ann"], 1, 1]);

  render({ id: "1" }, "hidden");
  await logIs("+bob+ann-");
  render({ id: "1" });
  await logIs("+bob+ann-+ann");
  await counter.ring();
  assert.equal(rings, 2);

  const { add } = counter;
  render({ id: "private" });
  await until(() => counter.error?.code === "private" && counter.state === undefined);
  await logIs("+bob+ann-+ann-");
  root.unmount();
  assert.equal(await add(1), 3, "a call after the component's end still works");
  await logIs("+bob+ann-+ann-+ann-");
});

test("a backend for a node of its own needs a secret and a store", () => {
  assert.throws(() => serve({}, { nodes: "https://game.example.com" }), /set APP_SECRET/);
  assert.throws(() => serve({}, { nodes: "https://game.example.com", secret: "secret" }), /set STORE_DIR/);
});

test("NODE_URL may list tunnel ports on loopback, which need no TLS", async (t) => {
  const [, port] = node.tunnel.split(":"), signals = t.mock.method(process, "once", () => process);
  process.env.NODE_URL = `${node.tunnel}, [::1]:${port},`;
  t.after(() => delete process.env.NODE_URL);
  const backend = serve({ counter: Counter }, { secret: "a secret for NODE_URL", store: memoryBucket() });
  signals.mock.restore();
  t.after(() => backend.close());
  await backend.ready;
});

test("the trading example passes its test, and is played on a backend that SIGTERM stops", async (t) => {
  const folder = typedProject(t), env = { TRUNKLINE: BINARY, NODE_URL: `http://${node.client}`, APP_SECRET: "dev-secret", STORE_DIR: folder };
  const entryPoints = ["main.ts", "play.ts", "rooms.test.ts"].map((name) => join(folder, name));
  await build({ entryPoints, bundle: true, packages: "external", format: "esm", outdir: folder });
  const run = async (name) => (await promisify(execFile)(process.execPath, [name], { cwd: folder, env })).stdout;
  assert.match(await run("rooms.test.js"), /pass 1/);

  const backend = spawn(process.execPath, ["main.js"], { cwd: folder, env });
  t.after(() => backend.kill("SIGKILL"));
  await once(backend.stdout, "data");
  assert.equal(await run("play.js"), "Ann has: shield,shield. Bob has: sword,sword.\nBob is member 1 of the guild.\nAnn cannot join: need-a-sword\n");
  backend.kill("SIGTERM");
  assert.deepEqual(await once(backend, "exit"), [0, null]);
  assert.ok(!existsSync(join(folder, ".trunkline")));
});
