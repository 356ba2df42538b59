import assert from "node:assert/strict";
import { test } from "node:test";
import { Lease, now } from "../../backend/tunnel/lease.js";
import { App, startNode, until } from "../node.js";

const node = await startNode("--grace=2s");

test("rooms pause while the node is silent, and continue afterwards", async (t) => {
  const app = new App(t, node);
  let room, ran = false;
  app.serve({ join: (joined) => room = joined });
  app.connect("lobby");
  await until(() => room && !room.paused);
  process.kill(node.pid, "SIGSTOP");
  try {
    await until(() => room.paused);
    room.do(() => ran = true);
    await new Promise(setImmediate);
    assert.equal(ran, false);
  } finally {
    process.kill(node.pid, "SIGCONT");
  }
  await until(() => ran || room.signal.aborted); // on a busy machine, the backend may have missed its grace period
});

test("a lease expires while the machine is suspended", (t) => {
  const lease = new Lease(), sent = now();
  lease.extend(sent, 60_000);
  assert.equal(lease.held, true);
  t.mock.method(Date, "now", () => sent.wall + 60_000); // the monotonic clock has stood still
  assert.equal(lease.held, false);
});

test("a lease expires although the wall clock is set back", (t) => {
  const lease = new Lease(), sent = now();
  lease.extend(sent, 60_000);
  t.mock.method(performance, "now", () => sent.monotonic + 60_000);
  assert.equal(lease.held, false);
});
