// Usage: node servers_clients.mjs LIBRARY URL
//
// Two clients of one library, with its default reconnect settings. One keeps typing the latest line of standard input.
// The other prints each line when it first arrives.
import { createInterface } from "node:readline";
import WebSocket from "ws";

const [library, url] = process.argv.slice(2);
const { origin, pathname } = new URL(url);
const token = process.env.TOKEN;

async function openDocument(onEdit) {
  const { Doc } = await import("yjs");
  const doc = new Doc();
  const map = doc.getMap("edits");
  map.observe(() => onEdit(map.get("latest")));
  return { doc, edit: (text) => map.set("latest", text) };
}

// Each function connects one client, and returns the function with which it edits.
const libraries = {
  async "y-websocket"(onEdit) {
    const { WebsocketProvider } = await import("y-websocket");
    const { doc, edit } = await openDocument(onEdit);
    // With a BroadcastChannel, the two clients would not need the server.
    new WebsocketProvider(url, "doc", doc, { params: { token }, WebSocketPolyfill: WebSocket, disableBc: true });
    return edit;
  },
  async hocuspocus(onEdit) {
    const { HocuspocusProvider, HocuspocusProviderWebsocket } = await import("@hocuspocus/provider");
    const { doc, edit } = await openDocument(onEdit);
    const websocketProvider = new HocuspocusProviderWebsocket({ url: `${url}/doc?token=${token}`, WebSocketPolyfill: WebSocket });
    new HocuspocusProvider({ websocketProvider, name: "doc", token: "own", document: doc }).attach();
    return edit;
  },
  async "socket.io"(onEdit) {
    const { io } = await import("socket.io-client");
    const path = pathname === "/" ? undefined : `${pathname}/doc`;
    const socket = io(origin, { path, query: { token }, transports: ["websocket"], forceNew: true }).on("edit", onEdit);
    return (text) => socket.emit("edit", text);
  },
};

let printed;
await libraries[library]((text) => {
  if (text !== undefined && text !== printed) console.log(printed = text);
});
const edit = await libraries[library](() => {});
let typing;
for await (const line of createInterface({ input: process.stdin })) {
  clearInterval(typing);
  edit(line);
  typing = setInterval(edit, 25, line);
}
process.exit();
