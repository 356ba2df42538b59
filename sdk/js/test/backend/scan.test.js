// test/node/store_scan_test.go tests the Go SDK's scan and the cluster's part, and test/real both SDKs with a real node.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { directoryBucket, openStore } from "../../backend/backend.js";
import { StoreMonitor } from "../../backend/commit/monitor.js";
import { StoreScanner } from "../../backend/commit/scan.js";
import { checkStore } from "../../backend/store/store.js";
/** @import { TestContext } from "node:test" */
/** @import { Bucket, State } from "../../backend/store/store.js" */

const APP = Buffer.alloc(32, 7), ALARM = { time: 1_700_000_000_000, retries: 0 }, UNREADABLE = 4;
const OUTBOX = { lastCounter: 1, name: "", posts: [{ epoch: 1n, counter: 1, time: 1, target: "bank", data: Buffer.of() }] };

/** Returns a scanner on a store in memory. `before` runs ahead of each read and listing. @param {TestContext} t */
async function setUp(t) {
  /** @type {Map<string, Map<string, Buffer>>} */
  const folders = new Map();
  /** @type {{ before: (folder: string) => void, listings: number }} */
  const hooks = { before() {}, listings: 0 };
  const filesIn = (/** @type {string} */ folder) => {
    hooks.before(folder);
    return folders.get(folder) ?? new Map();
  };
  /** @type {Bucket} */
  const bucket = {
    create: async (folder, name, data) => !filesIn(folder).has(name) && Boolean(folders.set(folder, filesIn(folder).set(name, data))),
    read: async (folder, name) => filesIn(folder).get(name),
    list: async (folder) => [...filesIn(folder).keys()],
    delete: async (folder, name) => void filesIn(folder).delete(name),
    async folders() {
      hooks.listings++;
      return [...folders.keys(), ...folders.keys()].reverse();
    },
  };

  /** @type {string[]} */
  const lines = [];
  const note = (/** @type {unknown[]} */ ...parts) => void lines.push(parts.join(" "));
  const log = { info: note, warn: note, error: note }, monitor = new StoreMonitor(bucket, log);
  void monitor.run(await checkStore(bucket), t.signal, () => false);
  const alive = setInterval(() => {}, 1000); // the scanner's timers do not keep the process running
  t.after(() => clearInterval(alive));

  /** @param {bigint} id @param {State} state */
  async function add(id, state = {}) {
    const { writer } = await openStore(bucket, id.toString(36), 1n);
    await writer.commit({ content: Buffer.from("state"), ...state });
    return writer;
  }
  return { scanner: new StoreScanner(bucket, monitor, log, () => false), folders, hooks, lines, add };
}

/** @param {{ user?: Buffer }} answer */
function decode({ user = Buffer.of() }) {
  const due = [];
  for (let at = 25; at < user.length; at += 17) due.push([user.readBigUInt64BE(at), Number(user.readBigUInt64BE(at + 8)), user[at + 16]]);
  return { next: user.readBigUInt64BE(), done: user[8], rooms: user.readUInt32BE(9), skipped: user.readUInt32BE(13), due };
}

test("a page is encoded as in wire/scan_test.go", async (t) => {
  const { scanner, add, folders } = await setUp(t);
  await add(2n, { alarm: ALARM });
  await add(3n);
  await add(4n, { alarm: ALARM });
  await add(5n, { outbox: OUTBOX });
  folders.get("room-4")?.set("0000000000000002", Buffer.from("junk"));
  assert.equal((await scanner.scan(APP, 0n)).user?.toString("hex"), "0000000000000000" + "01" + "00000004" + "00000001" + "0000000000000001"
    + "0000000000000002" + "0000018bcfe56800" + "00" + "0000000000000005" + "0000000000000000" + "01");
});

test("failed alarms and the posts of deleted rooms are retries, and rooms of another app are skipped", async (t) => {
  const { scanner, add, lines } = await setUp(t);
  const lobby = createHash("sha256").update(APP).update("Lobby").digest().readBigUInt64BE();
  await add(1n, { alarm: { ...ALARM, retries: 2 } });
  await (await add(2n)).delete(undefined, { outbox: OUTBOX });
  await (await add(3n, { alarm: ALARM })).delete();
  await add(4n, { alarm: ALARM, name: "Lobby" });
  await add(5n, { alarm: ALARM, name: "5" });
  await add(lobby, { alarm: ALARM, name: "Lobby" });

  const due = [[1n, 0, 1], [2n, 0, 1], [5n, ALARM.time, 0], [lobby, ALARM.time, 0]];
  assert.deepEqual(decode(await scanner.scan(APP, 0n)), { next: 0n, done: 1, rooms: 6, skipped: 1, due });
  assert.match(lines.join("\n"), /another app ID, such as 4;/);
});

test("pages cover each room once, with one listing, and resume anywhere", async (t) => {
  const { scanner, add, hooks } = await setUp(t);
  const ids = Array.from({ length: 150 }, (_, i) => (2n ** 64n - 1n) / 149n * BigInt(i));
  for (const id of ids) await add(id, { alarm: ALARM });

  const found = [];
  for (let page = { next: 0n, done: 0 }; !page.done;) {
    const answer = await scanner.scan(APP, page.next), { due } = page = decode(answer);
    assert.ok(Number(answer.user?.length) <= 1024);
    found.push(...due.map(([id]) => id));
  }
  assert.deepEqual(found, ids);
  assert.equal(hooks.listings, 1);
  assert.deepEqual(decode(await scanner.scan(APP, ids[147] + 1n)).due.map(([id]) => id), ids.slice(148));
});

test("an outage or a lost mount fails the page", async (t) => {
  const { scanner, add, hooks, folders } = await setUp(t);
  await add(1n, { alarm: ALARM });
  hooks.before = () => assert.fail("the store is down");
  assert.deepEqual(await scanner.scan(APP, 0n), { code: UNREADABLE });
  hooks.before = () => folders.clear();
  assert.deepEqual(await scanner.scan(APP, 0n), { code: UNREADABLE });
});

test("a room that a working store fails to return is loaded instead", async (t) => {
  const { scanner, add, hooks } = await setUp(t);
  await add(1n);
  await add(2n);
  hooks.before = (folder) => assert.notEqual(folder, "room-1");
  assert.deepEqual(decode(await scanner.scan(APP, 0n)), { next: 0n, done: 1, rooms: 2, skipped: 0, due: [[1n, 0, 1]] });
});

test("only the SDK's directory counts as one", () => {
  const traitsOf = (/** @type {Bucket} */ bucket) => new StoreScanner(bucket, new StoreMonitor(bucket, console), console, () => false).describe().user[0];
  const directory = directoryBucket("rooms"), { create, read, list, folders, location } = directory;
  const own = { create, read, list, location, delete: directory.delete };
  assert.deepEqual([directory, { ...directory }, { ...own, folders }, own].map(traitsOf), [3, 3, 1, 0]);
});
