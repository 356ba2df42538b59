// A Socket.IO server that allows credentials from the origin in PAGE_ORIGIN, and echoes each edit.
import { createServer } from "node:http";
import { Server } from "socket.io";

const server = createServer();
const origin = process.env.PAGE_ORIGIN;
const options = origin ? { cors: { origin, credentials: true } } : {};
new Server(server, options).on("connection", (socket) => socket.on("edit", (text, reply) => reply(text)));
server.listen(Number(process.env.PORT), process.env.HOST, () => console.log("listening"));
