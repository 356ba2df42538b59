// A backend that stores each room's messages in a file, so that they survive a crash. main.go does the same in Go.
//
//   node examples/chat/backend.mjs [HOST:PORT]

import { appendFileSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { serve } from "../../sdk/js/backend/backend.js"; // "@trunkline/backend" in your own project

const file = (room) => `${tmpdir()}/chat-${room.id}.txt`;

const backend = serve({ nodes: process.argv[2] ?? "localhost:7147", secret: "dev-secret", plain: true, store: false }, {
  load(room) { // runs for a new room, and again after a crash
    room.data = readFileSync(file(room), { encoding: "utf8", flag: "a+" });
  },
  join(room, session) {
    session.send(room.data);
  },
  message(room, session, message) {
    const line = `${session.name || session.user}: ${message}\n`;
    appendFileSync(file(room), line);
    room.broadcast(room.data += line);
  },
  save() {}, // allows moves between backends on this machine, which share the file
});
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => backend.close().then(() => process.exit()));
