// Serves one version of the game, and answers each message from its parent with its counters. main.js sets the environment.

import { directoryBucket } from "@trunkline/backend";
import { serve } from "../../rooms/server/rooms.js";
import { importPeer } from "../rooms-shared.js";

/** @typedef {{ cpu: number, commits: number }} BackendCounters */

const { SERVER = "", PORT, STORE_DIR = "" } = process.env, { rooms } = await import(`./${SERVER}.js`);
let commits = 0;

if (PORT) {
  const { defineRoom, defineServer } = await importPeer("@colyseus/core"), { WebSocketTransport } = await importPeer("@colyseus/ws-transport");
  await defineServer({ rooms: { arena: defineRoom(rooms.arena) }, transport: new WebSocketTransport(), greet: false }).listen(Number(PORT), "127.0.0.1");
} else {
  const store = directoryBucket(STORE_DIR), create = store.create.bind(store);
  store.create = (...file) => (commits++, create(...file));
  await serve(rooms, { store }).ready;
}

process.on("message", () => {
  const { user, system } = process.cpuUsage();
  process.send?.({ cpu: (user + system) / 1000, commits });
});
process.on("disconnect", () => process.exit());
process.send?.("ready");
