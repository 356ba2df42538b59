import assert from "node:assert/strict";
import { test } from "node:test";
import { LimitedWarning } from "../../backend/pacing/limited-warning.js";

test("one line passes per key and interval, for a limited number of keys", (t) => {
  let now = 0;
  t.mock.method(performance, "now", () => now);
  const warning = new LimitedWarning(1000, 2);
  const skippedBefore = (key) => {
    let result = "dropped";
    warning.write((skipped) => result = skipped, key);
    return result;
  };
  for (const [time, key, want] of [
    [0, "a", 0], [0, "a", "dropped"], [500, "b", 1], [500, "c", "dropped"], [999, "a", "dropped"], [1000, "a", 2], [1000, "b", "dropped"],
  ]) {
    now = time;
    assert.equal(skippedBefore(key), want, `${key} at ${time}`);
  }
  warning.reset();
  assert.equal(skippedBefore("b"), 1);
});
