import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { openStore, readRoom } from "../../backend/backend.js";
import { RoomWriter } from "../../backend/commit/room-writer.js";
import { SEAL, STATE, encodeRecord } from "../../backend/store/record.js";
import { isStored } from "../../backend/store/store.js";
import { memoryBucket } from "../node.js";
import { hooked, ropes, unpadded } from "../stores.js";

const LOST = /state is lost.*trunkline store discard 5 /;
const RECORDS = {
  seal: encodeRecord(SEAL, 7n, 0, {}), "seal of 2": encodeRecord(SEAL, 7n, 2, {}), state: encodeRecord(STATE, 7n, 0, {}),
  tombstone: encodeRecord(SEAL, 7n, 0, { content: Buffer.from("deleted") }),
};

for (const { what, files, lost } of JSON.parse(readFileSync(new URL("../../../store/testdata/folders.json", import.meta.url)))) {
  test(`${what} ${lost ? "fails to open" : "opens"}`, async () => {
    const stored = new Map(Object.entries(files).map(([name, kind]) => [name, RECORDS[kind] ?? Buffer.from("match")])), bucket = memoryBucket(stored);
    for (const load of [() => readRoom(bucket, "5"), () => openStore(bucket, "5", 8n)]) await (lost ? assert.rejects(load, LOST) : load());
    assert.ok(await isStored(await bucket.list("room-5")));
    if (lost) assert.deepEqual([...stored.keys()], Object.keys(files));
  });
}

// A tool such as rsync lists a folder at one step, and copies those of the files that still exist at a later step. If both steps are the
// same, the copy is what a crash leaves.
const COPIED_ROOMS = [["without a name"], ["with a name", "match"], ["with deltas", "match", true]];
for (const [what, name, isIncremental] of COPIED_ROOMS) test(`a file-level copy never starts a saved room ${what} empty`, async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const perOpen = isIncremental ? 7 : 3, encode = isIncremental ? ropes() : Buffer.from;
  const files = new Map(), steps = [];
  let savedIn = 0; // the life of the room whose first commit has returned
  const bucket = hooked(memoryBucket(files), (operation) => /create|delete/.test(operation) && steps.push({ files: new Map(files), savedIn }));
  for (const life of [1, 2]) {
    let writer;
    for (let commits = 0; commits < 3 * perOpen; commits++) {
      if (commits % perOpen === 0) ({ writer } = await openStore(bucket, "5", 1n));
      await writer.commit({ name, content: encode("saved") });
      savedIn = life;
      t.mock.timers.runAll(); // deletes the replaced bases
    }
    savedIn = 0;
    await writer.delete();
  }

  for (const [i, listed] of steps.entries()) {
    for (const read of steps.slice(i)) {
      const copy = memoryBucket(new Map([...read.files].filter(([file]) => listed.files.has(file))));
      const { state, error } = await openStore(copy, "5", 2n).catch((error) => ({ error }));
      if (error) assert.ok(read !== listed && LOST.test(error.message), error);
      else assert.ok(state.content ? unpadded(state.content) === "saved" : !listed.savedIn || listed.savedIn !== read.savedIn, `step ${i} starts empty`);
    }
  }
});

test("a commit does not wait for the marker, and a deletion removes a late one", async () => {
  const files = new Map(), bucket = memoryBucket(files);
  let resume;
  const slow = new Promise((resolve) => resume = resolve);
  const create = async (...args) => (args[1].startsWith("saved-") && await slow, bucket.create(...args));
  const writer = new RoomWriter({ ...bucket, create, confirmNewRoom() {}, remember() {} }, "5", 1n);
  await writer.commit({ content: Buffer.from("saved") });
  const deletion = writer.delete({});
  await new Promise(setImmediate);
  resume();
  await deletion;
  assert.deepEqual([...files.keys()], ["0000000000000003"]);
});
