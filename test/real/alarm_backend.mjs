// The JavaScript twin of alarmBackend in alarm_backend_test.go.

import { directoryBucket, serve } from "../../sdk/js/backend/backend.js";

const [nodes, secret, dir, releaseAfter] = process.argv.slice(2);
const emit = (event) => console.log(JSON.stringify(event));

await serve({ nodes: nodes.split(","), secret, plain: true, store: directoryBucket(dir), releaseAfter: Number(releaseAfter) }, {
  load: (room) => room.data = { count: Number(room.saved ?? 0) },
  message(room, session, data) {
    room.setAlarm(Number(data));
    session.send(data);
  },
  request(room, request) {
    const query = new URL(request.url).searchParams;
    if (query.has("at")) room.setAlarm(Number(query.get("at")));
    if (query.has("delete")) room.delete();
    return new Response(String(room.data.count));
  },
  alarm(room) {
    room.data.count++;
    emit({ Op: "fired", Room: room.id, N: Date.now() });
  },
  save: (room) => String(room.data.count),
}).ready;
emit({ Op: "attached" });
