// A node and its clients learn why a room waits.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { directoryBucket } from "../../backend/backend.js";
import { CAUSES } from "../../backend/room/stalls.js";
import { App, startNode, until } from "../node.js";

const node = await startNode();
const admin = async (path, app) => (await fetch(`http://${node.admin}/v1/${path}?app=${app.id}`)).json();
const echo = { load() {}, message: (_, session) => session.send("done"), save: () => "content" };

/** Returns a bucket whose calls for rooms wait from `hang` until `resume`, and for `delay` milliseconds. */
function slowBucket(t) {
  const dir = mkdtempSync(join(tmpdir(), "stalls-")), disk = directoryBucket(dir);
  process.on("exit", () => rmSync(dir, { recursive: true }));
  let gate;
  const control = { delay: 0, resume() {}, hang: () => gate = new Promise((resolve) => control.resume = resolve) };
  const slow = (name) => async (folder, ...rest) => {
    if (folder !== "store") await Promise.all([gate, sleep(control.delay)]);
    return disk[name](folder, ...rest);
  };
  t.after(() => control.resume());
  return { control, store: { create: slow("create"), read: slow("read"), list: slow("list"), delete: slow("delete") } };
}

/** Returns a proxy for the tunnel port that adds `roundTrip` milliseconds. */
async function distantNode(roundTrip) {
  const path = { roundTrip };
  const server = net.createServer((backend) => {
    const upstream = net.connect(Number(node.tunnel.split(":")[1]), "127.0.0.1");
    for (const [from, to] of [[backend, upstream], [upstream, backend]]) {
      let last = Promise.resolve();
      const later = (action) => last = Promise.all([last, sleep(path.roundTrip / 2)]).then(action);
      from.setNoDelay().on("error", () => {}).on("data", (data) => later(() => to.write(data))).on("close", () => later(() => to.end()));
    }
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return Object.assign(path, { options: { nodes: `127.0.0.1:${server.address().port}`, fixedNodes: true } });
}

async function expectStall(app, client, cause) {
  await until(async () => (await admin("rooms/match/why", app)).waiting?.text === cause.text);
  await until(() => client.waiting === cause.reason && app.log.includes(cause.text));
}

async function expectEnd(app, client) {
  await until(async () => !client.waiting && !(await admin("rooms/match/why", app)).waiting && app.log.includes("no room is waiting any more"));
}

describe("with a node", { concurrency: true }, () => {
  test("an upload pauses no room that has ticks", async (t) => {
    const { control, store } = slowBucket(t), app = new App(t, node);
    let handled = 0;
    app.serve({ ...echo, load: (room) => void room.every(3_600_000, () => {}), message: () => void handled++ }, { store, pauseAfter: 3_600_000 });
    const client = app.connect("match");
    client.send("first");
    await until(() => handled && !client.buffered);
    control.hang();
    for (let i = 0; i < 3; i++) client.send(new Uint8Array(200 << 10));
    await until(() => handled === 4);
    control.resume();
  });

  test("an overdue commit is reported, also to a client that joins meanwhile", async (t) => {
    const { control, store } = slowBucket(t), app = new App(t, node);
    app.serve(echo, { store, pauseAfter: 50 });
    const ann = app.connect("match");
    ann.send("first");
    await until(() => ann.received.length && !ann.buffered);
    control.hang();
    ann.send("second");
    await expectStall(app, ann, CAUSES.overdueCommit);
    const bob = app.connect("match", { user: "bob" });
    await until(() => bob.waiting === "slow-store");
    control.resume();
    await expectEnd(app, ann);
    await expectEnd(app, bob);
    assert.deepEqual([ann.status, ann.why, ann.gaps], ["connected", undefined, 0]);
  });

  test("a slow load is reported", async (t) => {
    const { control, store } = slowBucket(t), app = new App(t, node);
    await app.serve(echo, { store }).ready;
    control.hang();
    const ann = app.connect("match");
    await expectStall(app, ann, CAUSES.open);
    control.resume();
    await expectEnd(app, ann);
  });

  test("a slow handler is no stall", async (t) => {
    const app = new App(t, node);
    app.serve({ message: (_, session) => sleep(2000).then(() => session.send("done")) });
    const ann = app.connect("match");
    ann.send("slow");
    await until(() => ann.received.length);
    assert.doesNotMatch(app.log, /waiting/);
  });

  test("a client that waits for each reply never overruns its keep", async (t) => {
    const { control, store } = slowBucket(t), app = new App(t, node);
    app.serve(echo, { store });
    control.delay = 50;
    const ann = app.connect("match", {}, { keep: 1 << 20 });
    for (let part = 1; part <= 12; part++) {
      ann.send(new Uint8Array(256 << 10));
      await until(() => ann.received.length === part);
    }
  });

  test("a short grace follows the round trip, and a lease that stays too short is reported", async (t) => {
    const path = await distantNode(0), app = new App(t, node);
    app.serve({ load: (room) => room.every(30, () => room.broadcast("tick")) }, { ...path.options, grace: 200 });
    const ann = app.connect("match");
    await until(() => ann.received.length);
    path.roundTrip = 220;
    await until(async () => (await admin("backends", app)).backends[0].graceMillis >= 2 * path.roundTrip);
    assert.match(app.log, /too long for the option grace/);
    const ticks = ann.received.length;
    await until(() => ann.received.length > ticks + 30);

    path.roundTrip = 1000;
    await expectStall(app, ann, CAUSES.lease);
    await until(() => app.log.includes("raise --grace"));
    path.roundTrip = 0;
    await expectEnd(app, ann);
  });
});
