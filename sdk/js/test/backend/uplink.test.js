import assert from "node:assert/strict";
import { test } from "node:test";
import { DATA } from "../../backend/codec.js";
import { Uplink } from "../../backend/tunnel/uplink.js";

test("a frame that waits for credit keeps no memory of other frames", () => {
  const written = [], tunnel = { window: 1 << 20, unsentBytes: Infinity, waiting: new Set(), write: (bytes) => written.push(bytes) };
  const uplink = new Uplink(tunnel, 1n);
  uplink.sendMessage({ type: DATA, flags: 0, channel: 1, seq: 1, payload: new Uint8Array(8) });
  assert.equal(written.length, 0);
  uplink.sendQueuedFrame();
  assert.equal(written[0].buffer.byteLength, written[0].length);
});
