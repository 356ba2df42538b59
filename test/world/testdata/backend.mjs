// The game of package world on the JavaScript SDK. It is the twin of game.go, which describes its messages.

import { serve } from "../../../sdk/js/backend/backend.js";
import { options } from "./config.mjs";

const TICK_MS = 1000 / 30, TICK_SIZE = 200, ALARM_AFTER_MS = 10_000, RELEASE_AFTER_MS = 1000;

const tick = () => `tick ${Math.round(1000 * (performance.timeOrigin + performance.now()))}`.padEnd(TICK_SIZE);
const { name, store = false } = options;

await serve({ ...options, store, ...store && { releaseAfter: RELEASE_AFTER_MS } }, {
  join: (_, session) => session.send(`hello ${name}`),
  message(room, session, message) {
    const text = String(message);
    if (text === "tick") room.every(TICK_MS, () => room.broadcast(tick()));
    else if (text === "alarm") room.setAlarm(Date.now() + ALARM_AFTER_MS);
    else session.send(`${text} ${name}`);
  },
  request(_, request) {
    const body = Buffer.alloc(Math.max(Number(new URL(request.url).searchParams.get("size")), name.length));
    body.write(name);
    return new Response(body, { headers: { "content-type": "application/octet-stream" } });
  },
  alarm: (room) => console.log("alarm", room.id),
  release: (room) => console.log("released", room.id),
  save: () => "content",
}).ready;
console.log("attached");
