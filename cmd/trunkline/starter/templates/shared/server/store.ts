// The backend saves its rooms in a folder, unless the variable DATABASE_URL names a PostgreSQL database.
// DATABASE_POOL limits the connections to that database.
import { postgresBucket, openPostgresPool } from "@trunkline/backend";
import pg from "pg";

function openPool(url: string) {
  const max = Number(process.env.DATABASE_POOL || 10);
  if (!Number.isInteger(max) || max < 1) throw new Error("invalid DATABASE_POOL: use a number of connections, such as 10");

  return openPostgresPool(pg, url, { max });
}

const database = process.env.DATABASE_URL;
export const store = database ? postgresBucket(openPool(database), { prefix: "game" }) : undefined;
