// Stored rooms that wait for a node's timers.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { CloseError, directoryBucket, openStore } from "../../backend/backend.js";
import { App, LONG_GRACE, startNode, until } from "../node.js";
import { appending, stored } from "../stores.js";

const node = await startNode(LONG_GRACE);
const root = mkdtempSync(join(tmpdir(), "trunkline-store-"));
after(() => rmSync(root, { recursive: true }));
const newDirectory = () => directoryBucket(mkdtempSync(join(root, "app-")));

test("a game loop commits once a second, and release and close save the room", async (t) => {
  const app = new App(t, node), store = newDirectory(), start = performance.now();
  let saves = 0;
  const backend = app.serve({ ...appending, save: (room) => (saves++, room.data) }, { store });
  app.connect("5");
  await until(() => backend.rooms.length);
  const [first] = backend.rooms;
  while (saves < 4 && performance.now() - start < 60_000) await first.do(() => sleep(16));
  assert(saves === 4 && performance.now() - start > 1900); // two calls precede the first commit
  await first.do(() => (first.data = "released", first.release()));
  await until(() => backend.rooms.length);
  const [second] = backend.rooms;
  await second.do(() => second.data += " and closed");
  await backend.close();
  assert.equal(await stored(store), "released and closed");
});

test("a room that load rejects leaves nothing in the store", async (t) => {
  const app = new App(t, node), dir = mkdtempSync(join(root, "app-"));
  app.serve({ ...appending, load: () => Promise.reject(new CloseError(4000)) }, { store: directoryBucket(dir) });
  async function closeCode(room) {
    const client = app.connect(room);
    await until(() => client.why, 120_000); // a load waits 60 s for its store
    return client.why.code;
  }
  assert.equal(await closeCode("5"), 4000);
  assert.deepEqual(readdirSync(dir), ["store"]);
  rmSync(dir, { recursive: true });
  assert.equal(await closeCode("6"), 1011); // a lost mount must not make the room look unknown
});

test("a room that never commits is released with backoff", async (t) => {
  const app = new App(t, node), bucket = newDirectory(), loads = [];
  await (await openStore(bucket, "5", 1n)).writer.commit({});
  let failing = true;
  const isState = (record) => record[4] === 2;
  const create = (folder, name, record) => !(failing && isState(record)) && bucket.create(folder, name, record);
  app.serve({ ...appending, load: () => loads.push(performance.now()) }, { store: { ...bucket, create } });
  app.connect("5").send("a");
  await until(() => loads.length >= 3);
  assert(loads[2] - loads[1] > 900, `loads at ${loads}`);
  failing = false;
});

test("killed backends store every message once", async (t) => {
  const app = new App(t, await startNode()), dir = mkdtempSync(join(root, "app-"));
  const script = fileURLToPath(new URL("../crashing.js", import.meta.url));
  async function start() {
    const child = spawn(process.execPath, [script, app.node.tunnel, app.secret, dir], { stdio: ["ignore", "pipe", "inherit"] });
    t.after(() => child.kill("SIGKILL"));
    await once(child.stdout, "data");
    return child;
  }
  let backend = await start();
  const clients = ["ann", "bob"].map((user) => app.connect("5", { user }));
  let sent = 0;
  function send() {
    for (const last = sent + 20; sent < last; sent++) clients.forEach((client) => client.send(String(sent + 1)));
  }
  const acknowledged = () => until(() => clients.every((client) => client.buffered === 0));
  for (const point of ["after", "before", "after"]) {
    send();
    await acknowledged(); // the node drops a message that three crashes have interrupted
    const exited = once(backend, "exit");
    writeFileSync(join(dir, point), "");
    send();
    assert.deepEqual(await exited, [null, "SIGKILL"]);
    backend = await start();
  }
  await acknowledged();
  backend.kill("SIGKILL");
  const lines = (await stored(directoryBucket(dir))).split("\n");
  for (const user of ["ann", "bob"]) {
    assert.deepEqual(lines.filter((line) => line.startsWith(user)), Array.from({ length: sent }, (_, i) => `${user} ${i + 1}`));
  }
});
