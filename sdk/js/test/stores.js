// What the quick and the slow tests of stores share.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Rope, openStore } from "../backend/backend.js";
import { recordName, recordNumbers } from "../backend/store/files.js";
import { allowPeeks, createAndPeek } from "../backend/store/peek.js";

export const delay = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

export function tempDir(t) {
  const dir = mkdtempSync(join(tmpdir(), "trunkline-"));
  t.after(() => rmSync(dir, { recursive: true, force: true, maxRetries: 9 }));
  return dir;
}

/** Returns a bucket that awaits `before(operation, folder)` ahead of each call. */
export const hooked = (bucket, before) => Object.fromEntries(["create", "read", "list", "delete"].map((name) => [name, async (...args) => {
  await before(name, args[0]);
  return bucket[name](...args);
}]));

/** Returns a bucket with PostgreSQL's shortcuts, each of which takes one round trip, like any other call. */
export function distantPostgres(near, roundTripMs) {
  const bucket = hooked(near, () => delay(roundTripMs));
  allowPeeks(bucket, async (folder, name, data, other, extras) => {
    await delay(roundTripMs);
    const { created } = await createAndPeek(near, folder, name, data, other, extras);
    const after = extras?.looksAfter ? { files: await near.list(folder), storeID: await near.read("store", "id") } : undefined;
    return { created, peeked: other && await near.read(folder, other), after };
  }, async (folder) => {
    const files = await bucket.list(folder), newest = recordNumbers(files).slice(-1).map(recordName);
    return { files, contents: new Map(await Promise.all(newest.map(async (name) => [name, await near.read(folder, name)]))) };
  });
  return bucket;
}

/** Returns a function that takes `latency()` milliseconds, in one of a few connections. */
export function pool(connections, latency) {
  const free = Array.from({ length: connections }, () => Promise.resolve());
  return () => {
    const done = free.shift().then(() => latency() && delay(latency()));
    free.push(done);
    return done;
  };
}

export const stored = async (bucket) => String((await openStore(bucket, "5", 2n ** 64n - 1n)).state.content);

/** At this size, a room with small changes compacts after about three deltas. */
export const PADDING = ".".repeat(600);
export const unpadded = (content) => String(content ?? "").replace(PADDING, "");
export const isDelta = (data) => data.toString("latin1", 0, 4) === "TRS3";

/** Returns a function that makes one writer's next content: the padding and a text, as an edit of the previous content. */
export function ropes() {
  let rope = new Rope(PADDING);
  return (text) => rope = rope.edit([[0, PADDING.length], text]);
}

/** Handlers that append each message to the room's content. */
export const appending = {
  load: (room) => room.data = String(room.saved ?? ""),
  message(room, _, message) {
    room.data += message;
    if (String(message) === "!") throw new Error("bad message");
  },
  save: (room) => room.data,
};
