// A WebSocket server that knows nothing about Trunkline. It answers each message with its process ID and the room's name.
import process from "node:process";
import { WebSocketServer } from "ws";

const server = new WebSocketServer({ host: process.argv[2], port: 13000 }, () => console.log("listening"));
server.on("connection", (socket, request) => {
  const room = decodeURIComponent(request.url.slice(1));
  socket.on("error", () => {});
  socket.on("message", (message) => socket.send(`${process.pid} ${room} ${message}`));
});
