// A Colyseus server with its default settings, which passes each edit to the other clients.
import { Room, Server } from "@colyseus/core";
import { WebSocketTransport } from "@colyseus/ws-transport";

class Editor extends Room {
  onCreate() {
    this.onMessage("edit", (client, text) => this.broadcast("edit", text, { except: client }));
  }
}

const server = new Server({ transport: new WebSocketTransport(), greet: false });
server.define("editor", Editor);
await server.listen(Number(process.env.PORT), process.env.HOST);
console.log("listening");
