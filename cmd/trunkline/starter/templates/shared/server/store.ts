// The backend saves its rooms in a folder, unless the variable DATABASE_URL names a PostgreSQL database.
import { postgresBucket } from "@trunkline/backend";
import pg from "pg";

const pool = { connectionString: process.env.DATABASE_URL, connectionTimeoutMillis: 5000, query_timeout: 10_000 };

export const store = pool.connectionString ? postgresBucket(new pg.Pool(pool), { prefix: "game" }) : undefined;
