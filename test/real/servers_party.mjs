// A server for partysocket, at the library's default URLs. It passes each edit to the other clients, and answers a request
// that names a client's ID with that client's path.
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { WebSocketServer } from "ws";

const server = createServer(async (request, response) => {
  const id = await text(request);
  const client = [...sockets.clients].find(({ address }) => address.searchParams.get("_pk") === id);
  response.end(client ? `connected to ${client.address.pathname}` : "not connected");
});
const sockets = new WebSocketServer({ server }).on("connection", (socket, { url }) => {
  socket.address = new URL(url, "http://localhost");
  socket.on("error", console.error).on("message", (data) => {
    for (const other of sockets.clients) {
      if (other !== socket) other.send(String(data));
    }
  });
});
server.listen(Number(process.env.PORT), process.env.HOST, () => console.log("listening"));
