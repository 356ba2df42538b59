// The clients of the servers in docs/build/agent.md, with their default settings.
import assert from "node:assert/strict";
import WebSocket from "ws";

/** Returns a WebSocket class that tells backoff when a library loses a connection, and when it tries again. */
const observed = (backoff) => class extends WebSocket {
  constructor(...values) {
    super(...values);
    backoff.stop();
    this.on("close", () => backoff.start()).on("error", ({ message }) => console.error(message));
  }
};

const withToken = (url, token) => token ? `${url}?token=${token}` : url;

async function openDocument({ name, other, onEdit }) {
  const { Doc } = await import("yjs");
  const doc = new Doc();
  const map = doc.getMap("edits");
  map.observe(() => onEdit(map.get(other)));
  return { doc, edit: (text) => map.set(name, text) };
}

/**
 * Each function connects one client to the room "doc", whose name follows url. It returns `edit`, which sends a text to the
 * other client's `onEdit`, and may return `check`, which tests something else while both clients are connected.
 */
export const libraries = {
  async "y-websocket"({ url, token, backoff, ...user }) {
    const { WebsocketProvider } = await import("y-websocket");
    const { doc, edit } = await openDocument(user);
    // With a BroadcastChannel, the two clients would not need the server.
    new WebsocketProvider(url, "doc", doc, { params: { token }, WebSocketPolyfill: observed(backoff), disableBc: true });
    return { edit };
  },

  async Hocuspocus({ url, token, backoff, ...user }) {
    const { HocuspocusProvider } = await import("@hocuspocus/provider");
    const { doc, edit } = await openDocument(user);
    const options = { url: withToken(`${url}/doc`, token), name: "doc" };
    new HocuspocusProvider({ ...options, token: "own", document: doc, WebSocketPolyfill: observed(backoff) });
    const check = async () => {
      const stranger = new HocuspocusProvider({ ...options, token: "wrong", WebSocketPolyfill: WebSocket });
      const result = await new Promise((resolve) => {
        stranger.on("authenticated", () => resolve("accepted")).on("authenticationFailed", ({ reason }) => resolve(reason));
      });
      stranger.destroy();
      assert.equal(result, "permission-denied");
    };
    return { edit, check };
  },

  async partysocket({ url, token, backoff, onEdit }) {
    const { PartySocket } = await import("partysocket");
    const options = { host: url, room: "doc", query: { token } };
    // Without `protocol`, the library uses TLS for every host name.
    const socket = new PartySocket({ ...options, protocol: "ws", WebSocket: observed(backoff) });
    socket.onmessage = ({ data }) => onEdit(data);
    const check = async () => {
      const response = await PartySocket.fetch({ ...options, protocol: "http" }, { method: "POST", body: socket.id });
      assert.equal(`${response.status} ${await response.text()}`, "200 connected to /parties/main/doc");
    };
    return { edit: (text) => socket.send(text), check };
  },

  async "graphql-ws"({ url, token, backoff, onEdit }) {
    const { createClient } = await import("graphql-ws");
    const client = createClient({ url: withToken(`${url}/doc`, token), webSocketImpl: observed(backoff) });
    const run = (request, next) => client.subscribe(request, { next, error: assert.ifError, complete() {} });
    run({ query: "subscription { edited }" }, ({ data }) => onEdit(data.edited));
    const query = "mutation ($text: String!) { edit(text: $text) }";
    let pending; // the library repeats an unanswered mutation by itself
    return { edit: (text) => pending ??= run({ query, variables: { text } }, () => pending = undefined) };
  },

  async "Socket.IO"({ url, token, backoff, onEdit }) {
    const { io } = await import("socket.io-client");
    const { origin, pathname } = new URL(url);
    const options = pathname.endsWith("/agent") ? { path: `${pathname}/doc`, transports: ["websocket"] } : { path: `${pathname}/doc/socket.io` };
    const socket = io(origin, { ...options, query: { token } });
    socket.io.on("close", () => backoff.start()).on("reconnect_error", () => backoff.start()).on("reconnect_attempt", () => backoff.stop());
    // An edit counts only after the upgrade from long polling.
    socket.on("edit", (text) => socket.io.engine.transport.name === "websocket" && onEdit(text));
    return { edit: (text) => socket.emit("edit", text) };
  },

  // This server has no client library, so a plain WebSocket reconnects after 100 ms.
  async websockets({ url, token, backoff, onEdit }) {
    const Socket = observed(backoff);
    let socket;
    const connect = () => {
      socket = new Socket(withToken(`${url}/doc`, token), ["edits.v1", "edits.v2"]);
      socket.on("message", (data) => onEdit(String(data))).on("close", () => setTimeout(connect, 100)); // the client's backoff
    };
    connect();
    return { edit: (text) => socket.readyState === WebSocket.OPEN && socket.send(text), check: () => assert.equal(socket.protocol, "edits.v2") };
  },
};
