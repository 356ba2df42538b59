import assert from "node:assert/strict";
import { test } from "node:test";
import { Backoff, INTERVAL_MS, Survey } from "../../backend/network/nearer.js";
import { BackendRegion } from "../../backend/network/region.js";

/** Runs rounds until a node is chosen, or for an hour. Each node maps a time to its round trip, or to undefined while it is not ready. */
function survey(own, nodes) {
  const results = new Survey(), wait = new Backoff().wait();
  let probes = 0;
  for (let at = INTERVAL_MS; at < 3_600_000; at += INTERVAL_MS) {
    for (const address of results.due(at, Object.keys(nodes), own)) {
      probes++;
      results.record(at, address, nodes[address](at));
    }
    const choice = results.choice(own, wait);
    if (choice) return { choice, at, probes };
  }
  return { probes };
}

test("the nearest node is chosen after it has been ready for a while", () => {
  const { choice, at } = survey(280, { iad: () => 200, syd: (at) => at >= 4000 ? 1 : undefined });
  assert.equal(choice, "syd");
  assert.ok(at >= 11_000 && at <= 16_000, `after ${at} ms`);
});

test("a node that flaps is not chosen", () => {
  assert.equal(survey(280, { syd: (at) => at % 8000 < 3000 ? undefined : 1 }).choice, undefined);
});

test("a node that is hardly nearer is not chosen, and is rarely probed", () => {
  for (const [own, other] of [[11, 2], [150, 125], [30, 300]]) {
    const { choice, probes } = survey(own, { other: () => other });
    assert.ok(!choice && probes <= 20, `at ${own} ms, a node at ${other} ms got ${probes} probes, and the choice was ${choice}`);
  }
});

test("each return that does not last doubles the wait", (t) => {
  t.mock.method(Math, "random", () => 0);
  const backoff = new Backoff();
  const waits = [60, 60, 60, 60, 60, 60, 120].map((seconds) => {
    backoff.returned(0);
    backoff.lost(1000 * seconds);
    return backoff.wait() / 1000;
  });
  assert.deepEqual(waits, [14, 28, 56, 112, 224, 224, 7]);
});

test("a backend has the region of the nearest node that it has used", () => {
  const region = new BackendRegion(Buffer.alloc(0));
  assert.equal(region.nameAt("iad:1"), undefined);
  region.take({ nodeRegion: Buffer.from("iad"), heartbeatTime: { least: 200 } }, "iad:1");
  assert.deepEqual([region.nameAt("fra:1"), region.nameAt("fra:1", 280), region.nameAt("syd:1", 1)].map(String), ["iad", "iad", "undefined"]);
  assert.equal(String(new BackendRegion(Buffer.from("mel")).nameAt("syd:1", 1)), "mel");
});
