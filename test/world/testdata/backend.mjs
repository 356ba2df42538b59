// The game of package world on the JavaScript SDK. It is the twin of game.go, which describes its messages.

import process from "node:process";
import { directoryBucket, serve } from "../../../sdk/js/backend/backend.js";

const TICK_MS = 1000 / 30, TICK_SIZE = 200, ALARM_AFTER_MS = 10_000, RELEASE_AFTER_MS = 1000;

/** @type {{ Name: string, Node: string, Secret: string, Store: string }} */
const { Name, Node, Secret, Store } = JSON.parse(process.env.WORLD_BACKEND ?? "");
process.stdin.on("end", () => process.exit()).resume(); // the world has ended

const tick = () => `tick ${Math.round(1000 * (performance.timeOrigin + performance.now()))}`.padEnd(TICK_SIZE);

await serve({
  nodes: Node, secret: Secret, name: Name, store: directoryBucket(Store), releaseAfter: RELEASE_AFTER_MS, log: { ...console, info() {} },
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
