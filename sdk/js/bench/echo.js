// Compares an echo server on @trunkline/backend with echo servers on ws and Socket.IO. It needs Linux.
//
//   node echo.js [CLIENTS] [MESSAGES IN FLIGHT PER CLIENT] [ROUNDS]

import { fork } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { io } from "socket.io-client";
import WebSocket from "ws";
import { connect } from "../client/client.js";
import { startNode } from "../test/node.js";

const [clientCount = 100, inFlight = 8, rounds = 5] = process.argv.slice(2).map(Number);
const MESSAGE = "x".repeat(64);
const node = await startNode();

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
  const [user, system] = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1].split(" ").slice(11, 13).map(Number);
  return (user + system) * 10_000;
}

const quantile = (values, q) => Float64Array.from(values).sort()[Math.round(q * (values.length - 1))];

async function measure(kind) {
  const server = fork(new URL("server.js", import.meta.url), [kind, node.tunnel]), [port] = await once(server, "message");
  let latencies = [], running = true;
  const connected = await Promise.all(Array.from({ length: clientCount }, async (_, index) => {
    const sentAt = [], send = () => sentAt.push(performance.now()) && client.send(MESSAGE);
    const client = await clients[kind](port, index, () => running && latencies.push(performance.now() - sentAt.shift()) && send());
    return { client, send };
  }));
  for (let i = 0; i < inFlight; i++) for (const { send } of connected) send();
  await sleep(1500); // warms up the JIT compiler
  latencies = [];
  const pids = [server.pid, node.pid, process.pid], before = pids.map(cpuMicros), start = performance.now();
  await sleep(2000);
  running = false;
  const rate = latencies.length / (performance.now() - start) * 1000;
  const [serverCPU, nodeCPU, clientCPU] = pids.map((pid, i) => (cpuMicros(pid) - before[i]) / latencies.length);
  await Promise.all(connected.map(({ client }) => client.close()));
  server.disconnect();
  await once(server, "exit");
  return [rate, serverCPU, nodeCPU, clientCPU, quantile(latencies, 0.5), quantile(latencies, 0.99)];
}

const results = {};
for (let round = 1; round <= rounds; round++) {
  console.error(`round ${round} of ${rounds}`);
  for (const kind of Object.keys(clients)) (results[kind] ??= []).push(await measure(kind));
}
console.log("| server | echoes/s | server µs | node µs | client µs | p50 ms | p99 ms |\n|---|---|---|---|---|---|---|");
for (const [kind, rows] of Object.entries(results)) {
  const cells = rows[0].map((_, column) => {
    const [median, min, max] = [0.5, 0, 1].map((q) => quantile(rows.map((row) => row[column]), q).toLocaleString("en", { maximumSignificantDigits: 2 }));
    return `${median} (${min} to ${max})`;
  });
  console.log(`| ${kind} | ${cells.join(" | ")} |`);
}
