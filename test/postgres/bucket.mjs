// Runs one action on a bucket: "rules" runs the exported tests, "check" is the check at a backend's start, and "inspect" expects the
// room "Lobby" with the content "hi".

import assert from "node:assert/strict";
import pg from "pg";
import { postgresBucket, readRoom } from "../../sdk/js/backend/backend.js";
import { checkStore } from "../../sdk/js/backend/store.js";
import { testBucket } from "../../sdk/js/backend/testing.js";

const [action, prefix, table] = process.argv.slice(2);
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 30_000, query_timeout: 30_000 });
const newBucket = () => postgresBucket(pool, { prefix, table: table || undefined });
try {
  if (action === "rules") await testBucket(newBucket(), newBucket());
  else if (action === "inspect") assert.equal(String((await readRoom(newBucket(), "Lobby"))?.content), "hi");
  else await checkStore(newBucket());
} catch (error) {
  console.error(error.message);
  process.exitCode = 1;
}
await pool.end();
