// The JavaScript twin of counterBackend in crash_test.go. Its pool has no listener for errors.

import pg from "pg";
import { openPostgresPool, postgresBucket, serve } from "../../sdk/js/backend/backend.js";

const [nodes, secret] = process.argv.slice(2);
const { DATABASE_URL: url } = process.env, hasSeveralHosts = url.includes(",");
const pool = hasSeveralHosts ? openPostgresPool(pg, url) : new pg.Pool({ connectionString: url, connectionTimeoutMillis: 5000, query_timeout: 10_000 });

await serve({ nodes, secret, plain: true, store: postgresBucket(pool, { prefix: "counter" }) }, {
  load: (room) => room.data = JSON.parse(room.saved ?? '{"Requests":0,"Messages":0,"Disorder":0}'),
  message({ data }, _, message) {
    data.Messages++;
    if (Number(message) !== data.Messages) data.Disorder++;
  },
  request({ data }, request) {
    if (request.method === "POST") data.Requests++;
    return Response.json(data);
  },
  save: (room) => JSON.stringify(room.data),
}).ready;
console.log("attached");
