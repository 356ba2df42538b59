import assert from "node:assert/strict";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { directoryBucket, openStore } from "../../backend/backend.js";
import { checkStore } from "../../backend/store/store.js";
import { memoryBucket } from "../node.js";
import { open, startRouter } from "../router.js";

// The Go SDK of 0.2.0 wrote room 1. Its JavaScript SDK wrote room 2, and opened it once more.
test("rooms of version 0.2.0 open whole, and get a name", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "trunkline-name-")), bucket = directoryBucket(dir);
  t.after(() => rmSync(dir, { recursive: true }));
  cpSync(fileURLToPath(new URL("../../../store/testdata/0.2.0", import.meta.url)), dir, { recursive: true });
  await checkStore(bucket);
  const stored = {
    content: Buffer.from("content"), handled: [{ client: "01".padEnd(32, "0") + "Zoë", seq: 7 }], failed: [{ client: "02".padEnd(32, "0") + "b", seq: 9 }],
  };
  for (const room of ["1", "2"]) {
    const { writer, state } = await openStore(bucket, room, 8n), named = { ...stored, name: "\ufeff Café №7\n" };
    assert.deepEqual(state, stored);
    await writer.commit(named);
    assert.deepEqual((await openStore(bucket, room, 9n)).state, named);
  }
});

test("a stored room learns its name, and keeps it when a client uses the ID", async () => {
  const files = new Map(), store = memoryBucket(files);
  for (const [epoch, used, name] of [[1n, "", "2"], [2n, "private-42", "private-42"], [3n, "", "private-42"]]) {
    const calls = [], { router, receive } = startRouter({
      load: (room) => calls.push(room.name),
      join: (room, session) => calls.push(room.name, session.joinedByID),
      save: () => "notes",
    }, store);
    receive({ ...open, epoch, payload: Buffer.concat([Uint8Array.of(0, used.length), Buffer.from(used), Buffer.alloc(14)]) });
    await router.flush();
    await router.evictAll();
    assert.deepEqual(calls, [name, name, !used]);
  }
  files.set([...files.keys()].find((file) => file.startsWith("name")), Buffer.alloc(0));
  await assert.rejects(openStore(store, "2", 4n), /name-\d+ is damaged/);
});
