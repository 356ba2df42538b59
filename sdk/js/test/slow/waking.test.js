// Alarms with a real node.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { directoryBucket } from "../../backend/backend.js";
import { STATE, decodeRecord } from "../../backend/store/record.js";
import { App, startNode, until } from "../node.js";

const node = await startNode("--grace=500ms"), root = mkdtempSync(join(tmpdir(), "trunkline-waking-"));
after(() => rmSync(root, { recursive: true }));

/** Returns the newest state of room 5 without fencing its backend. */
async function peek(bucket) {
  for (const file of (await bucket.list("room-5")).filter((name) => /^\d+$/.test(name)).sort().reverse()) {
    const data = await bucket.read("room-5", file), record = data && decodeRecord(data, "room-5");
    if (record?.kind === STATE) return record.state;
  }
}

describe("with a node", { concurrency: true }, () => {
  test("the documented presence is right after a crash, even if nobody returns", async (t) => {
    const app = new App(t, node), dir = mkdtempSync(join(root, "app-")), store = directoryBucket(dir);
    const page = readFileSync(new URL("../../../../docs/build/plain/saving.md", import.meta.url), "utf8");
    const program = `import { directoryBucket, serve } from ${JSON.stringify(new URL("../../backend/backend.js", import.meta.url))};
      const options = ${JSON.stringify({ nodes: node.tunnel, secret: app.secret, plain: true })}, store = directoryBucket(${JSON.stringify(dir)});
      ${page.match(/function updatePresence[^`]*/)[0]}`;
    async function start() {
      const child = spawn(process.execPath, ["--input-type=module", "--eval", program], { stdio: ["ignore", "pipe", "inherit"] });
      t.after(() => child.kill("SIGKILL"));
      await once(child.stdout, "data");
      return child;
    }
    const online = (users) => until(async () => JSON.parse((await peek(store))?.content ?? "{}").online?.sort().join() === users);
    let backend = await start();
    const [ann, bob] = ["ann", "bob"].map((user) => app.connect("5", { user }));
    await online("ann,bob");
    for (const [leaver, rest] of [[bob, "ann"], [ann, ""]]) {
      backend.kill("SIGKILL");
      await once(backend, "exit");
      await leaver.close();
      backend = await start();
      await online(rest);
    }
    assert.equal((await peek(store)).alarm, undefined);
  });

  test("a room rests when its backend stops, is woken for its alarm, and is deleted", async (t) => {
    const app = new App(t, node), store = directoryBucket(mkdtempSync(join(root, "app-"))), loads = [];
    let due, fired;
    const handlers = {
      load: (room) => loads.push([Date.now(), room.data = String(room.saved ?? "")]),
      message: (room, _, message) => String(message) === "delete" ? room.delete() : room.setAlarm(due = Date.now() + 3000),
      alarm: (room) => (fired = Date.now(), room.data += "rang"),
      save: (room) => room.data,
    };
    const first = app.serve(handlers, { store }), client = app.connect("5");
    client.send("set");
    await until(() => due && client.buffered === 0);
    await client.close();
    await until(() => first.rooms[0].sessions.length === 0);
    await first.close();
    const second = app.serve(handlers, { store, releaseAfter: 50 });
    await until(() => fired && second.rooms.length === 0);
    assert.ok(fired >= due && loads[1][0] >= due - 1500, `loaded ${due - loads[1][0]} ms and fired ${due - fired} ms before the alarm`);

    const deleter = app.connect("5");
    deleter.send("delete");
    assert.equal((await until(() => deleter.why)).code, 4000);
    assert.equal((await store.list("room-5")).length, 1);
    app.connect("5");
    await until(() => loads.length === 4);
    assert.deepEqual(loads.map(([, content]) => content), ["", "", "rang", ""]);
    assert.doesNotMatch(app.log, /exception|cannot|retrying/);
  });
});
