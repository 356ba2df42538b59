// Runs one action on a bucket: "rules" runs the exported tests, and "check" is the check at a backend's start.

import pg from "pg";
import { postgresBucket } from "../../sdk/js/backend/backend.js";
import { checkStore } from "../../sdk/js/backend/store.js";
import { testBucket } from "../../sdk/js/backend/testing.js";

const [action, prefix, table] = process.argv.slice(2);
const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 30_000, query_timeout: 30_000 });
const newBucket = () => postgresBucket(pool, { prefix, table: table || undefined });
try {
  await (action === "rules" ? testBucket(newBucket(), newBucket()) : checkStore(newBucket()));
} catch (error) {
  console.error(error.message);
  process.exitCode = 1;
}
await pool.end();
