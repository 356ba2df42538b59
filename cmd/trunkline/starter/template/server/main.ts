import { type Handlers, type Room, directoryBucket, serve } from "@trunkline/backend";
import { lobby } from "./lobby.ts";
import { match } from "./match.ts";

const { NODE_URL, APP_SECRET, STORE_DIR } = process.env;
if (!NODE_URL || !APP_SECRET || !STORE_DIR) throw new Error("set NODE_URL, APP_SECRET and STORE_DIR, or use `npm run dev`");

const kind = (room: Room): Handlers => room.id === "lobby" ? lobby : match;
const options = { nodes: NODE_URL.replace(/^http/, "ws"), secret: APP_SECRET, store: directoryBucket(STORE_DIR), releaseAfter: 10_000 };
const backend = serve(options, {
  load: (room) => kind(room).load?.(room),
  save: (room) => kind(room).save?.(room),
  join: (room, session) => kind(room).join?.(room, session),
  leave: (room, session) => kind(room).leave?.(room, session),
  message: (room, session, message) => kind(room).message?.(room, session, message),
  request: (room, request, caller) => kind(room).request?.(room, request, caller) ?? new Response(null, { status: 404 }),
  alarm: (room, info) => kind(room).alarm?.(room, info),
});
process.once("SIGTERM", () => backend.close());
