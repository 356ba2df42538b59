import assert from "node:assert/strict";
import { test } from "node:test";

test("passes", (t) => t.diagnostic("the log of a passing test"));
test("skips", { skip: true });
test("a sum (#1)", async (t) => {
  await t.test("of small numbers", () => assert.equal(1 + 1, 3, "one and one"));
});
