// An ordinary ws chat server. The URL identifies the room, and the agent's headers identify the user.
import { WebSocketServer } from "ws";

// Listen on loopback only, because a direct client could forge the headers.
const { SERVER_HOST = "127.0.0.1", SERVER_PORT = 3000 } = process.env;
const server = new WebSocketServer({ host: SERVER_HOST, port: SERVER_PORT });
server.on("listening", () => console.log(`ws is listening in process ${process.pid}.`));

server.on("connection", (socket, { url, headers }) => {
  const name = decodeURIComponent(headers["trunkline-user-name"] || headers["trunkline-user-id"]);
  socket.room = url;
  socket.send(`Welcome, ${name}. This is process ${process.pid}.`);
  socket.on("error", console.error);
  socket.on("message", (data, isBinary) => {
    if (isBinary) return socket.close(1003, "Send text");
    for (const other of server.clients) {
      if (other.room === socket.room) other.send(`${name}: ${data}`);
    }
  });
});
