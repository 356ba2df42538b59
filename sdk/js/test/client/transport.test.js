import assert from "node:assert/strict";
import { test } from "node:test";
import { openWebSocket } from "../../client/transport.js";

// The node's close frame makes a socket CLOSING before the close event, and a browser logs an error for each write in between.
test("nothing is written to a WebSocket that is closing", async () => {
  const sent = [];
  let socket;
  class Socket {
    readyState = 1;
    constructor() {
      socket = this;
      queueMicrotask(() => this.onopen());
    }
    send(bytes) {
      sent.push(bytes[0]);
    }
  }
  const pipe = await openWebSocket("http://node", "app", Socket, new AbortController().signal);
  for (const readyState of [1, 2, 3]) {
    socket.readyState = readyState;
    pipe.write(Uint8Array.of(readyState));
  }
  assert.deepEqual(sent, [1]);
});
