// A backend that appends each message to its room's content. It kills itself "before" or "after" a commit if the store's
// directory has a file of that name.

import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { directoryBucket, serve } from "../backend/backend.js";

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

await serve({ nodes, secret, plain: true, store: { ...bucket, create }, log: { ...console, info() {} } }, {
  load: (room) => room.data = String(room.saved ?? ""),
  message: (room, session, message) => room.data += `${session.user} ${message}\n`,
  save: (room) => room.data,
}).ready;
console.log("attached");
