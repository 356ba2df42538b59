// A backend of processes.js. The arguments are the node's tunnel address and the app's secret. It sends a message when it is ready, and
// responds to each later one with its number of rooms and its CPU time.

import { memoryBucket } from "../backend/testing/backend.js";
import { Room, call, serve } from "../rooms/server/rooms.js";

const [nodes, secret] = process.argv.slice(2);

function cpuMicros() {
  const { user, system } = process.cpuUsage();
  return user + system;
}

class Counter extends Room {
  state = { count: 0 };
  view() { return this.state; }
  add = call(() => ++this.state.count);
  simulate = call(() => {
    // This counts CPU time, because a process that waits for a core does no work.
    for (const end = cpuMicros() + 1000; cpuMicros() < end;);
    return ++this.state.count;
  });
}

// The cluster uses only the backends whose stores have the same ID. No room moves, so they need not share anything else.
const store = memoryBucket();
await store.create("store", "id", Buffer.from("1"));

const backend = serve({ counter: Counter }, { nodes, secret, store, log: { ...console, info() {} } });
await backend.ready;
process.on("disconnect", () => process.exit());
process.on("message", () => process.send?.({ rooms: backend.rooms.length, micros: cpuMicros() }));
process.send?.("ready");
