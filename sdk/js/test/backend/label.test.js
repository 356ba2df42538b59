import assert from "node:assert/strict";
import { test } from "node:test";
import { open, startRouter } from "../router.js";

const labels = { "": "2", "bag:ann": '"bag:ann" (2)', 'a\n"\x1b\x9b\u2028\u202e': String.raw`"a\n\"\u001b\u009b\u2028\u202e" (2)` };
for (const [name, label] of Object.entries(labels)) {
  test(`the log calls a room ${label}`, async (t) => {
    const { router, receive } = startRouter({ load: () => assert.fail("a bug") });
    const logged = new Promise((resolve) => t.mock.method(router.log, "error", resolve)), bytes = Buffer.from(name);
    receive({ ...open, payload: Buffer.concat([Uint8Array.of(0, bytes.length), bytes, Buffer.alloc(14)]) });
    assert.equal(await logged, `trunkline: exception in load of room ${label}:`);
  });
}
