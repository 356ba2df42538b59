// A Socket.IO server that passes each edit to the other clients.
import { createServer } from "node:http";
import { Server } from "socket.io";

const server = createServer();
new Server(server).on("connection", (socket) => socket.on("edit", (text) => socket.broadcast.emit("edit", text)));
server.listen(Number(process.env.PORT), process.env.HOST, () => console.log("listening"));
