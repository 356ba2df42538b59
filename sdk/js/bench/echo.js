// Compares an echo server on @trunkline/backend with echo servers on ws and Socket.IO. It needs Linux.
//
//   node echo.js [CLIENTS] [MESSAGES IN FLIGHT PER CLIENT] [ROUNDS]
//
// With --server, it runs one round of that server, and prints the result as one line of JSON:
//
//   node echo.js --server trunkline|ws|socket.io [--warmup MS] [--duration MS] [--binary TRUNKLINE] [CLIENTS] [MESSAGES IN FLIGHT]

import { fork } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { io } from "socket.io-client";
import WebSocket from "ws";
import { connect } from "../client/client.js";
import { BINARY, startBinary } from "../test/node.js";

const { values: options, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    server: { type: "string" },
    warmup: { type: "string", default: "1500" }, // for the JIT compiler
    duration: { type: "string", default: "2000" },
    binary: { type: "string", default: BINARY },
  },
});
const [clientCount = 100, inFlight = 8, rounds = 5] = positionals.map(Number);
const MESSAGE = "x".repeat(64);
const node = !options.server || options.server === "trunkline" ? await startBinary(options.binary) : undefined;

/** Each function connects one client, and returns its `send` and `close`. */
const clients = {
  async trunkline(_, index, onMessage) {
    const app = createHash("sha256").update("dev-secret").digest("hex");
    const room = connect({ nodes: `http://${node.client}`, app, room: `room ${index}`, WebSocket });
    room.on("message", onMessage);
    await room.ready;
    return room;
  },
  async ws(port, _, onMessage) {
    const socket = new WebSocket(`ws://127.0.0.1:${port}`).on("message", onMessage);
    await once(socket, "open");
    return socket;
  },
  async "socket.io"(port, _, onMessage) {
    const socket = io(`ws://127.0.0.1:${port}`, { transports: ["websocket"], forceNew: true }).on("message", onMessage);
    await once(socket, "connect");
    return socket;
  },
};

function cpuMicros(pid) {
  if (!pid) return 0;
  const [user, system] = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1].split(" ").slice(11, 13).map(Number);
  return (user + system) * 10_000;
}

const quantile = (values, q) => Float64Array.from(values).sort()[Math.round(q * (values.length - 1))];

async function measure(kind) {
  const server = fork(new URL("server.js", import.meta.url), [kind, node?.tunnel ?? ""]), [port] = await once(server, "message");
  let latencies = [], running = true;
  const connected = await Promise.all(Array.from({ length: clientCount }, async (_, index) => {
    const sentAt = [], send = () => sentAt.push(performance.now()) && client.send(MESSAGE);
    const client = await clients[kind](port, index, () => running && latencies.push(performance.now() - sentAt.shift()) && send());
    return { client, send };
  }));
  for (let i = 0; i < inFlight; i++) for (const { send } of connected) send();
  await sleep(Number(options.warmup));
  latencies = [];
  const pids = [server.pid, node?.pid, process.pid], before = pids.map(cpuMicros), start = performance.now();
  await sleep(Number(options.duration));
  running = false;
  const rate = latencies.length / (performance.now() - start) * 1000;
  const [serverMicros, nodeMicros, clientMicros] = pids.map((pid, i) => (cpuMicros(pid) - before[i]) / latencies.length);
  await Promise.all(connected.map(({ client }) => client.close()));
  server.disconnect();
  await once(server, "exit");
  return { rate, serverMicros, nodeMicros, clientMicros, p50Millis: quantile(latencies, 0.5), p99Millis: quantile(latencies, 0.99) };
}

async function compare() {
  const results = {};
  for (let round = 1; round <= rounds; round++) {
    console.error(`round ${round} of ${rounds}`);
    for (const kind of Object.keys(clients)) (results[kind] ??= []).push(Object.values(await measure(kind)));
  }
  console.log("| server | echoes/s | server µs | node µs | client µs | p50 ms | p99 ms |\n|---|---|---|---|---|---|---|");
  for (const [kind, rows] of Object.entries(results)) {
    const cells = rows[0].map((_, column) => {
      const [median, min, max] = [0.5, 0, 1].map((q) => quantile(rows.map((row) => row[column]), q).toLocaleString("en", { maximumSignificantDigits: 2 }));
      return `${median} (${min} to ${max})`;
    });
    console.log(`| ${kind} | ${cells.join(" | ")} |`);
  }
}

if (!options.server) await compare();
else if (Object.hasOwn(clients, options.server)) console.log(JSON.stringify(await measure(options.server)));
else throw new Error(`unknown server ${options.server}: use ${Object.keys(clients).join(", ")}`);
