import assert from "node:assert/strict";
import { test } from "node:test";
import WebSocket from "ws";
import { ROUND_TRIP } from "../../backend/tunnel/bodies.js";
import { RESUMED, encode } from "../../codec.js";
import { App, startNode, until } from "../node.js";
import { open, startRouter } from "../router.js";

test("the frame RoundTrip matches the Go encoding", () => {
  assert.equal(Buffer.from(encode({ type: ROUND_TRIP, channel: 1, size: 20_000 })).toString("hex"), "0000000a23000000000100004e20");
});

test("session.rtt follows the newest connection", async () => {
  let session;
  const { receive } = startRouter({ join: (_, joined) => session = joined }), payload = Buffer.alloc(16);
  payload.writeUInt32BE(20, 10);
  receive({ ...open, payload });
  await until(() => session);
  assert.equal(session.rtt, 20);
  receive({ type: ROUND_TRIP, size: 80_500 });
  assert.deepEqual([session.rtt, session.info.rtt], [80.5, 20]);
  receive({ ...open, payload, channel: 2, flags: RESUMED }, { type: ROUND_TRIP, channel: 2, size: 5000 });
  receive({ type: ROUND_TRIP, channel: 1, size: 900_000 }, { type: ROUND_TRIP, channel: 9, size: 900_000 });
  assert.equal(session.rtt, 5);
});

test("a backend learns of a delay that the node's kernel cannot see", async (t) => {
  const node = await startNode(), app = new App(t, node);
  let session;
  app.serve({ join: (_, joined) => session = joined });
  class SlowWebSocket extends WebSocket {
    send(data) {
      setTimeout(() => this.readyState === this.OPEN && super.send(data), 100);
    }
  }
  app.connect("lobby", {}, { WebSocket: SlowWebSocket });
  await until(() => session?.rtt >= 99);
});
