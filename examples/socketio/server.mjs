// An ordinary Socket.IO chat server. The agent's headers identify each user and room.
import { createServer } from "node:http";
import { Server } from "socket.io";

const http = createServer();
const io = new Server(http);

io.on("connection", (socket) => {
  const header = (name) => decodeURIComponent(socket.handshake.headers[name]);
  const name = header("trunkline-user-name") || header("trunkline-user-id");
  const room = "room:" + header("trunkline-room"); // the prefix keeps room names apart from socket IDs

  socket.join(room);
  socket.emit("line", `Welcome, ${name}. This is process ${process.pid}.`);
  socket.on("say", (text) => {
    if (typeof text === "string") io.to(room).emit("line", `${name}: ${text}`);
  });
});

// Listen on loopback only, because a direct client could forge the headers.
const { SERVER_HOST = "127.0.0.1", SERVER_PORT = 3000 } = process.env;
http.listen(SERVER_PORT, SERVER_HOST, () => console.log(`Socket.IO is listening in process ${process.pid}.`));
