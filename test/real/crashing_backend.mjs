// The JavaScript twin of crashingBackend in crashing_backend_test.go.

import { setTimeout as sleep } from "node:timers/promises";
import { directoryBucket, serve } from "../../sdk/js/backend/backend.js";
import { writeLine } from "../harness/write-line.mjs";

const [nodes, secret, dir, fault] = process.argv.slice(2);
const emit = (event) => writeLine(JSON.stringify(event));

function stopIf(condition, room, handler, n = 0) {
  if (!condition || room.name !== "guilty" || fault === "none") return;
  emit({ At: Date.now() * 1e6, Op: "stops", Room: handler, N: n });
  if (fault === "block") Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  process.exit(70);
}

await serve({ nodes: nodes.split(","), secret, plain: true, store: directoryBucket(dir), functionTimeout: Infinity }, {
  load(room) {
    room.data = String(room.saved ?? "");
    stopIf(room.data.includes("load;"), room, "load");
  },
  join: (room, session) => stopIf(session.user === "mallory", room, "join"),
  async message(room, _, data) {
    const text = String(data);
    stopIf(text === "message", room, "message");
    if (text === "alarm") room.setAlarm(Date.now());
    if (text === "tell") for (const post of ["before", "post", "after"]) room.post("guilty", post);
    if (text === "slow") await sleep(20); // the length of a slow handler
    room.data += text + ";";
  },
  request(room, request) {
    const query = new URL(request.url).searchParams;
    stopIf(query.has("stop"), room, "request");
    if (query.has("mark")) room.data += "release;";
    if (query.has("release")) room.release();
    return new Response(room.data);
  },
  alarm: (room, { retries }) => stopIf(true, room, "alarm", retries),
  post(room, data) {
    stopIf(String(data) === "post", room, "post");
    room.data += `${data};`;
  },
  postFailed: (room, { data, reason }) => room.data += `${data} ${reason};`,
  release: (room) => stopIf(room.data.includes("release;"), room, "release"),
  save(room) {
    stopIf(room.data.includes("save;"), room, "save");
    return room.data;
  },
}).ready;
emit({ Op: "attached" });
