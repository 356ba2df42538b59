// The JavaScript twin of graceBackend in grace_test.go.

import { directoryBucket, serve } from "../../sdk/js/backend/backend.js";

const [nodes, secret, dir, name, grace] = process.argv.slice(2);

await serve({ nodes, secret, name, plain: true, grace: Number(grace) || undefined, store: directoryBucket(dir) }, {
  load: (room) => room.data = Number(room.saved ?? 0),
  message: (room, session) => session.send(`${name} ${++room.data}`),
  save: (room) => String(room.data),
}).ready;
console.log("{}");
