import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { directoryBucket, issueToken, openStore } from "../../backend/backend.js";
import { App, LONG_GRACE, startNode, until } from "../node.js";

const node = await startNode(LONG_GRACE);

function directory() {
  const path = mkdtempSync(join(tmpdir(), "trunkline-"));
  process.on("exit", () => rmSync(path, { recursive: true }));
  return path;
}

test("a client learns which message has made the handler throw", async (t) => {
  const app = new App(t, node), lost = [];
  app.serve({
    message: (_, session, data) => session.send(String(JSON.parse(data))),
    save: () => "",
  }, { store: directoryBucket(directory()) });
  const client = app.connect("lobby");
  client.on("lost", (range) => lost.push(range));
  for (const message of ["1", "not json", "3"]) client.send(message);
  await until(() => client.received.includes("3") && !client.buffered);
  assert.deepEqual(lost, [{ from: 2, to: 2 }]);
});

test("without a store, it learns that too, and is closed instead of the room, unless the handler error decides", async (t) => {
  const app = new App(t, node), lost = [];
  app.serve({
    load: (room) => room.data = 0,
    message: (room, session, data) => session.send(String(room.data += JSON.parse(data))),
    error() {}, // as if it only reported to an error tracker
  });
  const client = app.connect("lobby");
  client.on("lost", (range) => lost.push(range));
  for (const message of ["1", "not json"]) client.send(message);
  await until(() => client.why);
  assert.deepEqual([client.why.code, lost], [1008, [{ from: 2, to: 2 }]]);

  const other = app.connect("lobby");
  other.send("2");
  assert.equal(await until(() => other.received[0]), "3");
});

test("a create that its caller gives up during the first commit leaves no content and no alarm", async (t) => {
  const app = new App(t, node), path = directory(), bucket = directoryBucket(path), caller = new AbortController();
  let room, released = false;
  async function create(folder, name, data) {
    if (folder.startsWith("room-") && data[4] === 2) { // a state
      caller.abort();
      await until(() => room.signal.aborted);
    }
    return bucket.create(folder, name, data);
  }
  await app.serve({
    create: (created) => (room = created).setAlarm(Date.now()),
    alarm: assert.fail,
    save: () => "content",
    release: () => released = true,
  }, { store: { ...bucket, create } }).ready;
  const headers = { authorization: issueToken(app.secret, { user: "ann" }) };
  await assert.rejects(fetch(`http://${node.client}/${app.id}/create`, { method: "POST", headers, signal: caller.signal }));
  await until(() => released);
  assert.deepEqual([readdirSync(join(path, `room-${room.id}`)).length, (await openStore(bucket, room.id, room.epoch)).state], [1, {}]);
});
