// The twin of counter/main.go: node counter.mjs CHECKOUT NAME NODE STORE [REJOIN_WAIT_MS]
// The last argument adds what the SDK of d778872b lacks.

import { existsSync, writeSync } from "node:fs";
import process from "node:process";
import { pathToFileURL } from "node:url";

const [checkout, name, node, dir, rejoinWait] = process.argv.slice(2);
const { directoryBucket, serve } = await import(pathToFileURL(`${checkout}/sdk/js/backend/backend.js`).href);

function count(room, text) {
  room.data.counts[text] = (room.data.counts[text] ?? 0) + 1;
}

const log = new console.Console(process.stderr); // the test reads the standard output
const options = { name, log, nodes: node, store: directoryBucket(dir), secret: process.env.APP_SECRET, plain: true };
const handlers = {
  load(room) {
    room.data = { counts: JSON.parse(String(room.saved ?? "{}")), loadedAt: performance.now() };
  },
  save: (room) => JSON.stringify(room.data.counts),
  message(room, session, message) {
    count(room, String(message));
    if (String(message) !== "fail") return;
    writeSync(1, "failed\n");
    throw new Error("told to fail");
  },
  async request(room, request) {
    if (request.method === "POST") {
      count(room, await request.text());
      room.setAlarm(Date.now() + 1500);
    }
    return Response.json({ Backend: name, Counts: room.data.counts });
  },
  alarm: (room) => count(room, "alarm"),
};
if (rejoinWait) {
  Object.assign(options, { rejoinWait: Number(rejoinWait), saveEvery: 200, grace: 300 });
  handlers.rejoined = (room) => writeSync(1, `rejoined ${Math.round(performance.now() - room.data.loadedAt)}\n`);
}
const hasPosts = ["posts/outbox.js", "outbox.js"].some((file) => existsSync(`${checkout}/sdk/js/backend/${file}`)); // 0.5.0 has no folders
if (hasPosts) { // the twin of posts.go
  const { request: respond } = handlers;
  handlers.post = (room, data, { from }) => count(room, `post from ${from}`);
  handlers.request = (room, request) => {
    const target = new URL(request.url).search.slice(1);
    if (target) room.post(target, "hello");
    if (request.method === "DELETE") room.delete();
    return respond(room, request);
  };
}
serve(options, handlers);
