// An in-memory node. It provides a WebSocket class whose server side the test controls.
import { connect } from "../client/client.js";
import { ACK, CONNECTED, DATA, HEARTBEAT, HEARTBEAT_ACK, HELLO, decode, encode } from "../codec.js";

export const APP = "ab".repeat(32);

export class FakeNode {
  /** Whether the test handles heartbeats itself. */
  silent = false;
  /** Sockets in the order in which clients opened them. */
  sockets = [];
  #expected = [];

  constructor() {
    const node = this;
    this.WebSocket = class {
      frames = [];
      /** The size of each WebSocket message from the client. */
      writes = [];
      bufferedAmount = 0;
      #waiting = [];

      constructor(url, protocol) {
        Object.assign(this, { url, protocol });
        node.sockets.push(this);
        node.#expected.shift()?.(this);
      }

      /** Called by the client. */
      send(bytes) {
        if (this.closed) return;
        this.writes.push(bytes.length);
        if (!this.hello) this.hello = bytes.slice(0, HELLO.length), bytes = bytes.slice(HELLO.length);
        for (let at = 0; at < bytes.length;) {
          const end = at + 4 + new DataView(bytes.buffer, bytes.byteOffset + at).getUint32(0);
          const frame = decode(bytes.slice(at + 4, end));
          if (frame.type === HEARTBEAT && !node.silent) this.say({ type: HEARTBEAT_ACK });
          else this.frames.push(frame);
          at = end;
        }
        while (this.frames.length && this.#waiting.length) this.#waiting.shift()(this.frames.shift());
      }
      close() {
        this.closed = true;
      }

      /** Returns the client's next frame. */
      frame() {
        return this.frames.length ? Promise.resolve(this.frames.shift()) : new Promise((resolve) => this.#waiting.push(resolve));
      }
      /** Sends frames to the client, in one message. */
      say(...frames) {
        const parts = frames.map(encode);
        if (!this.greeted) parts.unshift(HELLO), this.greeted = true;
        this.onmessage({ data: new Uint8Array(parts.flatMap((part) => [...part])).buffer });
      }
      /** Opens the connection and joins the client to its room. */
      async join({ next, down = 1 } = {}) {
        this.onopen();
        const connect = await this.frame();
        this.say({ type: CONNECTED, room: 36n, next: next ?? connect.next, down });
        return connect;
      }
      /** Opens the connection and closes it after the Connect frame. */
      async refuse(code, reason = "") {
        this.onopen();
        await this.frame();
        this.end(code, reason);
      }
      message(seq, text) {
        this.say({ type: DATA, seq, payload: new TextEncoder().encode(text) });
      }
      /** Closes the connection. */
      end(code = 1006, reason = "") {
        this.onclose({ code, reason });
      }
    };
  }

  /** The next socket that a client opens. */
  socket() {
    return new Promise((resolve) => this.#expected.push(resolve));
  }
}

export const text = (bytes) => new TextDecoder().decode(bytes);

/** Connects a client to a fake node; it leaves when the test ends. */
export function join(t, options) {
  const node = new FakeNode(), events = [];
  const first = node.socket();
  const room = connect({ nodes: ["http://one", "http://two"], app: APP, room: "lobby", token: "t", WebSocket: node.WebSocket, ...options });
  for (const event of ["status", "gap", "lost", "moved"]) room.on(event, (...values) => events.push([event, ...values]));
  t.after(() => {
    room.close();
    if (room.status === "connected") node.sockets.at(-1).say({ type: ACK, seq: 1e9 }); // close waits for it
    t.mock.timers.reset();
  });
  return { node, room, events, first };
}
