import assert from "node:assert/strict";
import { test } from "node:test";
import { auto } from "../../client/auto.js";

/** Fakes regions with round trips in milliseconds (negative: unreachable). Returns a function that awaits the measurement. */
function world(t, regions) {
  let now = 0, left = 0, done;
  const asked = new Set();
  t.mock.method(performance, "now", () => now);
  t.mock.method(globalThis, "fetch", async (url) => {
    const { protocol, hostname, pathname } = new URL(url);
    if (pathname === "/discovery/v2/ping") {
      left = 2 * Object.keys(regions).length;
      return new Response(JSON.stringify(Object.keys(regions).map((host) => ({ region: host, host, port: 8443 }))));
    }
    assert.deepEqual([protocol, pathname], ["https:", "/livez"]);
    const rtt = regions[hostname];
    now += asked.has(hostname) ? rtt : 4 * rtt; // the first request opens the connection
    asked.add(hostname);
    left -= rtt < 0 ? 2 : 1;
    if (!left) setImmediate(done);
    if (rtt < 0) throw new TypeError("fetch failed");
    return new Response("{}");
  });
  return () => new Promise((resolve) => done = resolve);
}

test("the next connection prefers the region that was nearest", async (t) => {
  const measured = world(t, { us: 90, broken: -1, eu: 12, ap: 200 });
  const nodes = auto("https://play.example.com/");
  assert.deepEqual(nodes, ["https://play.example.com"]);
  await measured();
  assert.deepEqual(nodes, ["https://play.example.com", "https://eu:8443", "https://us:8443", "https://ap:8443"]);
  assert.deepEqual(auto("https://play.example.com"), ["https://eu:8443", "https://play.example.com"]);
  assert.deepEqual(auto("https://other.example.com"), ["https://other.example.com"]);
  await measured();
});

test("an unreachable cluster leaves the list unchanged", async (t) => {
  const fetched = t.mock.method(globalThis, "fetch", async () => {
    throw new TypeError("fetch failed");
  });
  assert.deepEqual(auto("https://gone.example.com"), ["https://gone.example.com"]);
  await new Promise(setImmediate);
  assert.deepEqual(auto("https://gone.example.com"), ["https://gone.example.com"]);
  assert.equal(fetched.mock.callCount(), 2);
});
