// The whiteboard's backend in JavaScript. It shares its directory of boards with main.go.
//
//   node examples/whiteboard/backend.mjs [HOST:PORT]

import { appendFile, mkdir, readFile, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { serve } from "../../sdk/js/backend/backend.js"; // "@trunkline/backend" in your own project

const STROKE = /^#[0-9a-f]{6}( \d{1,4}){4};$/;
const MAX_BOARD = 1_000_000; // a whole board must fit in one message

const dir = `${tmpdir()}/whiteboard`;
await mkdir(dir, { recursive: true });
const file = (room) => `${dir}/${room.id}.txt`;
const sendBoard = async (room, session) => session.send("clear" + await readFile(file(room)));

const backend = serve({ nodes: process.argv[2] ?? "localhost:7147", secret: "dev-secret", plain: true }, {
  load: (room) => appendFile(file(room), ""),
  async join(room, session) {
    session.send(`status JavaScript backend, process ${process.pid}`);
    await sendBoard(room, session);
  },
  async message(room, session, message) {
    const line = String(message);
    if (line === "reload") return sendBoard(room, session);
    if (line === "clear") await writeFile(file(room), "");
    else if (!STROKE.test(line)) return session.close(4600, "Invalid stroke");
    else if ((await stat(file(room))).size > MAX_BOARD) return session.send("status The board is full. Clear it to continue.");
    else await appendFile(file(room), "\n" + line);
    room.broadcast(line);
  },
});
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => backend.close().then(() => process.exit()));
