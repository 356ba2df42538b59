// The JavaScript twin of counterBackend in counter_test.go.

import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { directoryBucket, serve } from "../../sdk/js/backend/backend.js";

const [nodes, secret, dir] = process.argv.slice(2), bucket = directoryBucket(dir);

function crashAt(point) {
  if (!existsSync(join(dir, point))) return;
  rmSync(join(dir, point));
  process.kill(process.pid, "SIGKILL");
}

async function create(...args) {
  crashAt("before");
  const created = await bucket.create(...args);
  crashAt("after");
  return created;
}

function events(counter, sent) {
  let notify;
  return new Response(new ReadableStream({
    start(stream) {
      stream.enqueue(Buffer.from("retry: 50\n\n"));
      notify = () => {
        while (sent < counter.count) stream.enqueue(Buffer.from(`id: ${++sent}\ndata: ${sent}\n\n`));
      };
      counter.listeners.add(notify);
      notify();
    },
    cancel: () => void counter.listeners.delete(notify),
  }), { headers: { "content-type": "text/event-stream" } });
}

await serve({ nodes, secret, plain: true, store: { ...bucket, create } }, {
  load: (room) => room.data = { count: Number(room.saved ?? 0), listeners: new Set() },
  request({ data: counter }, request) {
    if (new URL(request.url).pathname === "/events") return events(counter, Number(request.headers.get("last-event-id")));
    if (request.method === "POST") counter.count++;
    for (const notify of counter.listeners) notify();
    return new Response(String(counter.count));
  },
  save: (room) => String(room.data.count),
}).ready;
console.log("{}");
