// The JavaScript backend of `trunkline-bench realtime`. It is the twin of realtime_backend.go and realtime_buckets.go in
// cmd/trunkline-bench, which describe its configuration, its messages and its controls.

import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { createRequire } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";
import { directoryBucket, postgresBucket, serve } from "../backend/backend.js";
import { allowPeeks, createAndPeek } from "../backend/store/peek.js";
/** @import { AddressInfo } from "node:net" */
/** @import { Room } from "../backend/backend.js" */
/** @import { Bucket } from "../backend/store/store.js" */

const SEATS = 8, UNITS = 250, WORLD_SIZE = 10_000, TICK_SIZE = 64;
const SLOW_CALL_MS = 50, POOL_SIZE = 10;

const game = JSON.parse(process.env.BENCH_GAME ?? "");
/** @type {Record<string, number>} */
let calls = {};
let stalledUntil = 0;

/** @returns {Bucket} */
function memoryBucket() {
  /** @type {Record<string, Map<string, Buffer>>} */
  const folders = {};
  const files = (/** @type {string} */ folder) => folders[folder] ??= new Map();
  return {
    async create(folder, name, data) {
      if (files(folder).has(name)) return false;
      files(folder).set(name, Buffer.from(data));
      return true;
    },
    read: async (folder, name) => files(folder).get(name),
    list: async (folder) => [...files(folder).keys()],
    delete: async (folder, name) => void files(folder).delete(name),
  };
}

function openPostgres() {
  const { Pool } = createRequire(new URL("../../../test/postgres/", import.meta.url))("pg"); // the version that the tests cover
  const pool = new Pool({ connectionString: game.PostgresURL, max: POOL_SIZE, connectionTimeoutMillis: 5000, query_timeout: 10_000 });
  return postgresBucket(pool, { prefix: game.Directory });
}

/**
 * Wraps a bucket so that it counts the calls to rooms' folders by kind, and delays each call by `delay` or until a stall has ended.
 * @param {Bucket} inner @param {number} delay @returns {Bucket}
 */
function metered(inner, delay = 0) {
  /** @param {string} kind @param {string} folder */
  async function begin(kind, folder) {
    if (folder.startsWith("room-")) calls[kind] = (calls[kind] ?? 0) + 1;
    const wait = Math.max(delay, stalledUntil - performance.now());
    if (wait > 0) await sleep(Math.ceil(wait));
  }
  /** @type {Bucket} */
  const bucket = {
    create: (folder, name, data) => begin("create", folder).then(() => inner.create(folder, name, data)),
    read: (folder, name) => begin("read", folder).then(() => inner.read(folder, name)),
    list: (folder) => begin("list", folder).then(() => inner.list(folder)),
    delete: (folder, name) => begin("delete", folder).then(() => inner.delete(folder, name)),
  };
  allowPeeks(bucket, (folder, ...args) => begin("create", folder).then(() => createAndPeek(inner, folder, ...args)));
  return bucket;
}

function openStore() {
  if (game.Store === "directory") return metered(directoryBucket(game.Directory));
  if (game.Store === "postgres") return metered(openPostgres());
  if (game.Store === "slow") return metered(memoryBucket(), SLOW_CALL_MS);
  return false;
}

function newWorld() {
  const newUnit = () => ({ X: randomInt(WORLD_SIZE), Y: randomInt(WORLD_SIZE), DX: randomInt(1, 1000), DY: randomInt(1, 1000) });
  return { Counts: Array.from({ length: SEATS }, () => 0), Disorder: 0, Units: Array.from({ length: UNITS }, newUnit) };
}

/** @param {Room<ReturnType<typeof newWorld>>} room */
function tick(room) {
  const { Counts, Disorder, Units } = room.data;
  for (const unit of Units) {
    unit.X = (unit.X + unit.DX) % WORLD_SIZE;
    unit.Y = (unit.Y + unit.DY) % WORLD_SIZE;
  }
  const message = Buffer.alloc(TICK_SIZE);
  [process.pid, Disorder, ...Counts].forEach((field, i) => message.writeUInt32BE(field, 4 * i));
  room.broadcast(message);
}

const controls = createServer((request, response) => {
  if (request.url === "/stall") {
    stalledUntil = performance.now() + game.StallMs;
    response.end();
    return;
  }
  response.end(JSON.stringify(calls));
  calls = {};
});
await once(controls.listen(0, "127.0.0.1"), "listening");
process.stdin.on("end", () => process.exit()).resume(); // the benchmark has ended

await serve({
  nodes: game.Tunnel, secret: game.Secret, plain: true, log: { ...console, info() {} },
  store: openStore(), saveEvery: game.SaveEveryMs || undefined,
}, {
  load(room) {
    room.data = room.saved ? JSON.parse(room.saved.toString()) : newWorld();
    room.every(1000 / game.Hz, () => tick(room));
  },
  message({ data }, _, message) {
    const seat = message[0];
    data.Counts[seat]++;
    if (message.readUInt32BE(1) !== data.Counts[seat]) data.Disorder++;
  },
  request: () => new Response(), // forces a commit
  save: (room) => JSON.stringify(room.data),
}).ready;
console.log(`http://127.0.0.1:${/** @type {AddressInfo} */ (controls.address()).port}`);
