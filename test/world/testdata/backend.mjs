// The game of package world on the JavaScript SDK. It is the twin of game.go, which describes its messages.

import { createRequire } from "node:module";
import process from "node:process";
import { directoryBucket, postgresBucket, serve } from "../../../sdk/js/backend/backend.js";

const TICK_MS = 1000 / 30, TICK_SIZE = 200, ALARM_AFTER_MS = 10_000, RELEASE_AFTER_MS = 1000;

/** @type {{ Name: string, Node: string, App: string, Secret: string, Store: string, PoolSize: number }} */
const { Name, Node, App, Secret, Store, PoolSize } = JSON.parse(process.env.WORLD_BACKEND ?? "");
process.stdin.on("end", () => process.exit()).resume(); // the world has ended

const tick = () => `tick ${Math.round(1000 * (performance.timeOrigin + performance.now()))}`.padEnd(TICK_SIZE);

function openStore() {
  if (!Store.startsWith("postgres:")) return directoryBucket(Store);
  const { Pool } = createRequire(new URL("../../postgres/", import.meta.url))("pg"); // the version that the tests cover
  const pool = new Pool({ connectionString: Store, max: PoolSize, connectionTimeoutMillis: 5000, query_timeout: 10_000 });
  return postgresBucket(pool, { prefix: App });
}

const saving = Store === "" ? {} : { store: openStore(), releaseAfter: RELEASE_AFTER_MS };

await serve({
  nodes: Node, secret: Secret, name: Name, ...saving, log: { ...console, info() {} },
}, {
  join: (_, session) => session.send(`hello ${Name}`),
  message(room, session, message) {
    const text = String(message);
    if (text === "tick") room.every(TICK_MS, () => room.broadcast(tick()));
    else if (text === "alarm") room.setAlarm(Date.now() + ALARM_AFTER_MS);
    else session.send(`${text} ${Name}`);
  },
  request(_, request) {
    const body = Buffer.alloc(Math.max(Number(new URL(request.url).searchParams.get("size")), Name.length));
    body.write(Name);
    return new Response(body, { headers: { "content-type": "application/octet-stream" } });
  },
  alarm: (room) => console.log("alarm", room.id),
  release: (room) => console.log("released", room.id),
  save: () => "content",
}).ready;
console.log("attached");
