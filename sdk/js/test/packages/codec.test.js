import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { decode, encode } from "../../codec.js";

// Written by the Go tests of package wire.
const goldens = JSON.parse(readFileSync(new URL("../../../../wire/testdata/frames.json", import.meta.url), "utf8"));

test("frames match the Go encoding", () => {
  assert.ok(goldens.length > 30);
  for (const { name, frame, hex } of goldens) {
    const bytes = Buffer.from(hex, "hex"), got = decode(bytes.subarray(4)), want = { ...frame };
    for (const [field, value] of Object.entries(got)) {
      if (typeof value === "bigint") want[field] = BigInt("0x" + (frame[field] ?? 0));
      else if (typeof value === "number") want[field] ??= 0;
      else want[field] = Buffer.from(frame[field] ?? "", "hex"), got[field] = Buffer.from(value);
    }
    assert.deepEqual(got, want, name);
    assert.equal(Buffer.from(encode(want)).toString("hex"), hex, name);
  }
});

test("frames that are too short or too long are errors", () => {
  for (const { name, hex } of goldens) {
    const bytes = Buffer.from(hex, "hex").subarray(4);
    for (let size = 0; size < bytes.length; size++) {
      try {
        const cut = decode(bytes.subarray(0, size));
        assert.ok("payload" in cut, name); // a payload has no length prefix, so truncation is undetectable
      } catch (error) {
        assert.ok(!(error instanceof assert.AssertionError), `${name}, ${size} bytes`);
      }
    }
  }
  assert.throws(() => decode(Uint8Array.of(8, 0, 0, 0, 0, 7, 1)), /wrong length/);
  assert.throws(() => decode(Uint8Array.of(99, 0)), /unknown type/);
});
