// Joins the Socket.IO example, sends each input line, and prints each event.
import { createRequire } from "node:module";
import { createInterface } from "node:readline";

const { io } = createRequire(new URL("../../../examples/socketio/", import.meta.url))("socket.io-client");
const options = { path: "/agent/lobby", query: { token: process.env.TOKEN }, transports: ["websocket"], reconnectionDelay: 50 };
const socket = io(process.argv[2], options);
socket.on("line", (text) => console.log(text));
socket.on("disconnect", () => console.log("disconnected"));
for await (const text of createInterface({ input: process.stdin })) socket.emit("say", text);
