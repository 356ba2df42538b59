// With "server HOST", an echo server with compression. With "client URL", a client that checks its echoes and their compression.
import assert from "node:assert";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import process from "node:process";
import { WebSocket, WebSocketServer } from "ws";

const [role, address] = process.argv.slice(2);
if (role === "server") {
  const perMessageDeflate = { serverNoContextTakeover: false }; // makes the agent keep a window
  const server = new WebSocketServer({ host: address, port: 13000, perMessageDeflate }, () => console.log("listening"));
  server.on("connection", (socket) => socket.on("error", () => {}).on("message", (data, binary) => socket.send(data, { binary })));
} else {
  const socket = new WebSocket(address);
  const [[response]] = await Promise.all([once(socket, "upgrade"), once(socket, "open")]);
  for (const message of ["", "é".repeat(900), "é".repeat(900), "abc".repeat(5 << 20), randomBytes(100_000)]) {
    socket.send(message);
    const [data, binary] = await once(socket, "message");
    assert(typeof message === "string" ? !binary && String(data) === message : binary && message.equals(data));
  }
  assert(response.socket.bytesRead < 300_000, `read ${response.socket.bytesRead} bytes`);
  socket.close();
}
