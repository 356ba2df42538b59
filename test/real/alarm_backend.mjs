// The JavaScript twin of alarmBackend in alarm_backend_test.go.

import { serve, directoryBucket } from "../../sdk/js/backend/backend.js";

const [nodes, secret, dir] = process.argv.slice(2);

await serve({ nodes: nodes.split(","), secret, plain: true, store: directoryBucket(dir), releaseAfter: 200 }, {
  load: (room) => room.data = { count: Number(room.saved ?? 0) },
  request(room, request) {
    const query = new URL(request.url).searchParams, at = Number(query.get("at"));
    if (at) room.setAlarm(at);
    if (query.has("delete")) room.delete();
    return new Response(String(room.data.count));
  },
  alarm(room) {
    room.data.count++;
    console.log(JSON.stringify({ Op: "fired", Room: room.id, At: Date.now() * 1e6 + 1e3 }));
  },
  save: (room) => String(room.data.count),
}).ready;
console.log(JSON.stringify({ Op: "attached" }));
