// The backend's node and store, from the variables that dev.ts, deploy/game@.service or a container has set.
import { directoryBucket, postgresBucket } from "@trunkline/backend";
import pg from "pg";

const { NODE_URL, APP_SECRET, STORE_DIR, DATABASE_URL, BACKEND_NAME } = process.env;
if (!NODE_URL || !APP_SECRET) throw new Error("set NODE_URL and APP_SECRET, or use `npm run dev`");

function openStore() {
  const pool = { connectionString: DATABASE_URL, connectionTimeoutMillis: 5000, query_timeout: 10_000 };
  if (DATABASE_URL) return postgresBucket(new pg.Pool(pool), { prefix: "game" });
  if (STORE_DIR) return directoryBucket(STORE_DIR);
  throw new Error("set STORE_DIR to a folder, or DATABASE_URL to a PostgreSQL database");
}

export const settings = {
  nodes: NODE_URL,
  plain: NODE_URL.startsWith("localhost:"), // the tunnel port of a node on this machine needs no TLS
  secret: APP_SECRET,
  name: BACKEND_NAME,
  store: openStore(),
};
