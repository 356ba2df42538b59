// Runs one action on a bucket: "rules" runs the exported tests, "check" is the check at a backend's start, and "inspect" expects the
// room "Lobby" with the content "hi". "read" lists a folder as a backend does, and "switchover" is the twin of switchOver in
// switchover_test.go. "positional" is the check through an adapter, and "libpq" the check through openPostgresPool. "libpq-write"
// attempts a write through that pool. commits.mjs and named.mjs have more actions.

import assert from "node:assert/strict";
import pg from "pg";
import { postgresBucket, openPostgresPool, readRoom } from "../../sdk/js/backend/backend.js";
import { checkStore } from "../../sdk/js/backend/store/store.js";
import { testBucket } from "../../sdk/js/backend/testing.js";
import * as commitActions from "./commits.mjs";
import * as namedActions from "./named.mjs";

const [action, prefix, table] = process.argv.slice(2);
const { DATABASE_URL: url } = process.env, timeouts = { connectionTimeoutMillis: 30_000, query_timeout: action === "abandon" ? 150 : 30_000 };
const pool = action === "libpq-write" ? openPostgresPool(pg, url)
  : action === "libpq" ? openPostgresPool(pg, url, timeouts) : new pg.Pool({ connectionString: url, ...timeouts });
const newBucket = () => postgresBucket(pool, { prefix, table: table || undefined });
const STALE_POOL = 5;

/** Replaces the pool's connections with read-only ones, each of which has run the statements of `setup`. */
async function demotePool(setup = "") {
  while (pool.idleCount) (await pool.connect()).release(true);
  const clients = await Promise.all(Array.from({ length: STALE_POOL }, () => pool.connect()));
  for (const client of clients) await client.query(`${setup}SET default_transaction_read_only = on`);
  for (const client of clients) client.release();
}

async function switchOver(bucket) {
  const staleData = "CREATE TEMP TABLE trunkline_files (LIKE public.trunkline_files);";
  await bucket.create("room-1", "a", Buffer.from("new"));
  await demotePool(staleData);
  assert.equal(String(await bucket.read("room-1", "a")), "new");
  await demotePool(staleData);
  assert.deepEqual(await bucket.list("room-1"), ["a"]);
  await demotePool(staleData);
  assert.deepEqual(await bucket.folders(), ["room-1"]);
  await demotePool();
  assert.equal(await bucket.create("room-1", "b", Buffer.of()), true);
  await demotePool();
  await bucket.delete("room-1", "b");
}

/** Numbers the parameters in the order of their appearance, like an adapter for a driver that knows only `?`. */
const positional = {
  query(text, values) {
    let count = 0;
    return pool.query(text.replace(/\$\d+/g, () => `$${++count}`), values);
  },
};

try {
  if (action === "rules") await testBucket(newBucket(), newBucket());
  else if (action === "positional") await checkStore(postgresBucket(positional, { prefix }));
  else if (action === "inspect") assert.equal(String((await readRoom(newBucket(), "Lobby"))?.content), "hi");
  else if (action === "switchover") await switchOver(newBucket());
  else if (action === "libpq-write") await pool.query("DELETE FROM trunkline_files WHERE false");
  else if (action === "read") await newBucket().list("room-1");
  else if (action in commitActions) await commitActions[action](newBucket(), pool);
  else if (action in namedActions) await namedActions[action](url, table);
  else await checkStore(newBucket());
} catch (error) {
  console.error(error.message);
  process.exitCode = 1;
}
await pool.end();
