// The JavaScript twin of scanBackend in scan_bench_test.go.

import pg from "pg";
import { directoryBucket, postgresBucket, serve } from "../../sdk/js/backend/backend.js";

const { Tunnel, Secret, Dir, URL, Prefix } = JSON.parse(process.argv[2]);
const pool = new pg.Pool({ connectionString: URL, max: 10, connectionTimeoutMillis: 5000, query_timeout: 10_000 });
const store = Dir ? directoryBucket(Dir) : postgresBucket(pool, { prefix: Prefix });

await serve({ nodes: Tunnel, secret: Secret, plain: true, store }, {
  load: (room) => room.data = { count: 0 },
  request: ({ data }) => new Response(String(++data.count)),
  alarm() {},
  save: (room) => String(room.data.count),
}).ready;
