// The JavaScript twin of postBackend in posts_test.go.

import { directoryBucket, serve } from "../../sdk/js/backend/backend.js";

const [nodes, secret, dir] = process.argv.slice(2);
const emit = (event) => console.log(JSON.stringify(event));

const player = {
  load: (room) => room.data = JSON.parse(String(room.saved ?? '{ "Sent": {}, "Received": {}, "Failures": [] }')),
  async request(room, request) {
    for (const target of (await request.text()).split(" ")) {
      room.data.Sent[target] = (room.data.Sent[target] ?? 0) + 1;
      room.post(target, String(room.data.Sent[target]));
    }
    return new Response();
  },
  post(room, data, { from }) {
    (room.data.Received[from] ??= []).push(Number(data));
    emit({ Op: "handled" });
  },
  postFailed: (room, { reason, detail }) => room.data.Failures.push(`${reason}: ${detail}`),
  save: (room) => JSON.stringify(room.data),
};

await serve({ nodes: nodes.split(","), secret, plain: true, store: directoryBucket(dir), grace: 300 }, { kinds: { player } }).ready;
emit({ Op: "attached" });
