// The echo servers of echo.js. The arguments are the kind of server and the node's tunnel address.

import { createServer } from "node:http";
import { Server } from "socket.io";
import { WebSocketServer } from "ws";
import { serve } from "../backend/backend.js";

const [kind, nodes] = process.argv.slice(2);

if (kind === "trunkline") {
  const log = { ...console, info() {} };
  const backend = serve({ nodes, secret: "dev-secret", plain: true, log }, { message: (_, session, message) => session.send(message) });
  process.on("disconnect", () => backend.close());
  await backend.ready;
  process.send(0);
} else {
  const server = createServer().listen(0, "127.0.0.1", () => process.send(server.address().port));
  const sockets = kind === "ws" ? new WebSocketServer({ server }) : new Server(server);
  sockets.on("connection", (socket) => socket.on("message", (message) => socket.send(message)));
  process.on("disconnect", () => process.exit());
}
