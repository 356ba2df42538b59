// The `functionTimeout` of async functions. slow/blocking.test.js covers code that blocks the event loop.

import { until } from "../clock.js";
import assert from "node:assert/strict";
import inspector from "node:inspector";
import { test } from "node:test";
import { Room } from "../../rooms/server/rooms.js";
import { loadAlone } from "../typed.js";

/** Starts a function that waits for `ms`, and returns an object that gets its outcome. */
function startWaiting(ms, options) {
  const call = {}, wait = () => new Promise((resolve) => setTimeout(resolve, ms, "done"));
  loadAlone(class extends Room {}, options).run(wait).then(({ value }) => call.outcome = value, ({ cause }) => call.outcome = cause.name);
  return call;
}

test("a function that hangs fails after 15 seconds by default", async () => {
  const start = Date.now(), call = startWaiting(50_000);
  await until(() => call.outcome);
  assert.deepEqual([call.outcome, Date.now() - start], ["TimeoutError", 15_000]);
});

test("a function may take as long as its timeout allows", async () => {
  for (const [ms, functionTimeout] of [[14_999, undefined], [50_000, 50_001], [50_000, Infinity]]) {
    const call = startWaiting(ms, { functionTimeout });
    await until(() => call.outcome);
    assert.equal(call.outcome, "done");
  }
});

test("a function does not time out once a debugger can attach, even if it began earlier", async (t) => {
  const start = Date.now(), call = startWaiting(50_000);
  await until(() => Date.now() - start >= 14_000);
  inspector.open(0, "127.0.0.1");
  t.after(() => inspector.close());
  await until(() => call.outcome);
  assert.equal(call.outcome, "done");
});
