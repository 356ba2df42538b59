// The settings that the JavaScript backends of package world share.

import { createRequire } from "node:module";
import process from "node:process";
import { directoryBucket, postgresBucket } from "../../../sdk/js/backend/backend.js";

/** @type {{ Name: string, Node: string, App: string, Secret: string, Store: string, PoolSize: number }} */
const { Name, Node, App, Secret, Store, PoolSize } = JSON.parse(process.env.WORLD_BACKEND ?? "");
process.stdin.on("end", () => process.exit()).resume(); // the world has ended

function openStore() {
  if (!Store.startsWith("postgres:")) return directoryBucket(Store);
  const { Pool } = createRequire(new URL("../../postgres/", import.meta.url))("pg"); // the version that the tests cover
  const pool = new Pool({ connectionString: Store, max: PoolSize, connectionTimeoutMillis: 5000, query_timeout: 10_000 });
  return postgresBucket(pool, { prefix: App });
}

/** The options of `serve` that the world has chosen. */
export const options = { nodes: Node, secret: Secret, name: Name, ...Store && { store: openStore() }, log: { ...console, info() {} } };
