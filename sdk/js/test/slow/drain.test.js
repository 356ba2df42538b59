import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fetchRoom } from "../../backend/backend.js";
import { App, BINARY, startNode, until } from "../node.js";

const dir = mkdtempSync(join(tmpdir(), "trunkline-")), keyFile = join(dir, "key");
process.on("exit", () => rmSync(dir, { recursive: true }));
writeFileSync(keyFile, execFileSync(BINARY, ["keygen", "test"], { stdio: "pipe" }), { mode: 0o600 });
const first = await startNode("--node-id=n1", "--key-file", keyFile);
const second = await startNode("--node-id=n2", "--key-file", keyFile, "--join", first.peer);

async function request(path, body) {
  const options = body && { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) };
  return (await fetch(`http://${first.admin}/v1/${path}`, options)).json();
}

/** Returns the ID of the app's backend once the second node knows it. Until then, that node lacks the app's key. */
async function awaitBackend(app) {
  const list = async () => (await fetch(`http://${second.admin}/v1/backends?app=${app.id}`)).json();
  return until(async () => (await list()).backends?.[0]?.backend);
}

/** Starts a backend at the first node and a client at the second. `drain` asks the backend to leave, until the test ends. */
async function start(t, ...otherAddresses) {
  const app = new App(t, second), state = { loads: 0, requests: 0 };
  await app.serve({
    load: (room) => void (state.room = room, state.loads++),
    message: (_, session, message) => session.send(message),
    request: () => Response.json(++state.requests),
  }, { nodes: [first.tunnel, ...otherAddresses], fixedNodes: true }).ready;
  const backend = await awaitBackend(app);
  const client = app.connect("lobby");
  const echo = async (text) => {
    client.send(text);
    await until(() => client.received.includes(text));
  };
  await echo("before");
  t.after(() => request("members/n1/drain", { cancel: true }));
  return { app, state, echo, drain: () => request("members/n1/drain", { backend }) };
}

test("a backend takes its rooms to another node", async (t) => {
  const { app, state, echo, drain } = await start(t, "127.0.0.1:1", second.tunnel);
  assert.deepEqual((await drain()).tunnels, []);
  await until(() => app.log.includes(`attached to ${second.tunnel}`));
  await echo("after");
  assert.equal(state.loads, 1);
  assert.doesNotMatch(app.log, /detached/);
});

test("a change of tunnel costs no request", async (t) => {
  const { app, state, drain } = await start(t, second.tunnel), counts = [];
  const post = async () => counts.push(await (await fetchRoom({ url: `http://${second.client}`, secret: app.secret }, "lobby", "/", { method: "POST" })).text());
  const posting = Promise.all([1, 2, 3].map(async () => {
    while (!app.log.includes(`attached to ${second.tunnel}`)) await post();
  }));
  await until(() => counts.length);
  await Promise.all([drain(), posting]);
  assert.deepEqual(counts.sort((a, b) => a - b), Array.from({ length: state.requests }, (_, i) => String(i + 1)));
});

test("a backend keeps its tunnel if it knows no other node", async (t) => {
  const { app, echo, drain } = await start(t);
  drain();
  await until(() => app.log.includes("cannot move the tunnel"));
  await echo("after");
  assert.doesNotMatch(app.log, /detached/);
});

test("an unanswered registration ends the old lease and tunnel", async (t) => {
  const silent = net.createServer().listen(0, "127.0.0.1").unref();
  await once(silent, "listening");
  const { app, state, drain } = await start(t, `127.0.0.1:${silent.address().port}`);
  drain();
  const [socket] = await once(silent, "connection");
  await until(() => state.room.paused);
  assert.doesNotMatch(app.log, /cannot move/);
  silent.close();
  socket.destroy();
  await until(() => app.log.includes("reconnecting: the node is draining"));
});
