// Keeps the peers off the network, and finds ports on loopback.

import { once } from "node:events";
import { readFileSync } from "node:fs";
import net from "node:net";

/** Throws unless loopback is the only interface of this network namespace. @param {string} program */
export function requireLoopbackOnly(program) {
  const others = readFileSync("/proc/self/net/dev", "utf8").match(/[^\s:]+(?=:)/g)?.filter((name) => name !== "lo") ?? [];
  if (!others.length) return;
  throw new Error(`${program} may run only in a network namespace with nothing but loopback, and this one has ${others.join(", ")}; use make bench-rooms`);
}

export async function freePort() {
  const server = net.createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = /** @type {net.AddressInfo} */ (server.address());
  await once(server.close(), "close");
  return port;
}

/** Rejects unless the port accepts a connection. @param {number} port */
export async function probe(port) {
  const socket = net.connect(port, "127.0.0.1");
  await once(socket, "connect");
  socket.destroy();
  return true;
}
