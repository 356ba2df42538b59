import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeRegistration } from "../../backend/tunnel/bodies.js";

test("the last kept room numbers the registration", () => {
  const registration = { incarnation: Buffer.alloc(16), capacity: 0, maxMessage: 1, texts: [] };
  const lastEntry = (rooms) => encodeRegistration(registration, rooms).subarray(-16).toString("hex");
  assert.equal(lastEntry([]), "ffffffffffffffff0000000000000001");
  assert.equal(lastEntry([{ id: 7n, epoch: 9n }]), "ffffffffffffffff0000000000000002");
});
