// What users pass to the client: events, options, app IDs and the URLs of proxies.
import assert from "node:assert/strict";
import { test } from "node:test";
import { auto } from "../../client/auto.js";
import { createRoom, login } from "../../client/client.js";
import { identify } from "../../client/identity.js";
import { connect as connectGame } from "../../rooms/page/client.js";
import { connect as connectPlayable } from "../../rooms/page/play.js";
import { APP, join } from "../fake.js";

/** Returns a function that lists the console's warnings. */
function captureWarnings(t) {
  const { mock } = t.mock.method(console, "warn", () => {});
  return () => mock.calls.map((call) => call.arguments[0]);
}

/** Answers each request with `respond(url)`, and returns the list of requested URLs. */
function serve(t, respond) {
  const urls = [];
  t.mock.method(globalThis, "fetch", async (url) => (urls.push(url), respond(url)));
  return urls;
}

test("an unknown event names the valid ones", (t) => {
  const { room } = join(t);
  for (const event of ["open", "close", "error", "toString", "__proto__", undefined]) {
    assert.throws(() => room.on(event, () => {}), { name: "TypeError", message: `unknown event "${event}": use message, status, waiting, gap, lost, moved` });
  }
});

test("an unknown option throws before anything is sent, so a mistyped token logs in no guest", async (t) => {
  const urls = serve(t, () => Response.json({ token: "t", stateId: "id" })), where = { nodes: "http://one", app: APP };
  const mistyped = { name: "TypeError", message: /^unknown option "tokn": use nodes, app, .*token/ };
  assert.throws(() => join(t, { token: undefined, tokn: "t" }), mistyped);
  for (const start of [createRoom, identify, connectGame, connectPlayable]) await assert.rejects(start({ ...where, tokn: "t" }), mistyped);
  await assert.rejects(login({ ...where, name: "Ann" }), { message: 'unknown option "name": use nodes, app, nickname, remember' });
  assert.deepEqual(urls, []);

  const { room } = join(t);
  assert.throws(() => room.send("a", { reliable: false }), { message: 'unknown option "reliable": use unreliable' });
  assert.equal(room.buffered, 0);
});

test("a typed game accepts each of its options", async () => {
  const options = {
    nodes: "http://one", app: APP, token: "t", nickname: "Ann", remember: "tab", stayAtNode: true, version: 1, onNewVersion() {},
    backendVersion: "2", region: "syd", certificateHash: "", WebSocket: class {},
  };
  await assert.doesNotReject(connectGame(options));
  await assert.doesNotReject(connectPlayable({ ...options, unreliable: false }));
});

test("valid options cause no warning", async (t) => {
  const warnings = captureWarnings(t);
  serve(t, () => Response.json({ token: "t" }));
  const { room, first } = join(t, { token: undefined, nickname: "Ann", unreliable: true, keep: 9, version: "1", backendVersion: "2", certificateHash: "" });
  await (await first).join();
  room.send("a", { unreliable: true });
  await createRoom({ nodes: "http://one", app: APP, token: "t", data: "", backendVersion: "2" });
  assert.deepEqual(warnings(), []);
});

test("a token above the limit ends the client before it connects", async (t) => {
  const { node, room } = join(t, { token: "x".repeat(8193) });
  await assert.rejects(room.ready, { code: 4002, message: "The token has 8193 bytes, and the limit is 8192" });
  assert.deepEqual(node.sockets, []);
});

test("the login and the WebSocket keep the path prefix, and accept an app ID in capitals", async (t) => {
  const urls = serve(t, () => Response.json({ token: "t" }));
  const { first } = join(t, { nodes: "https://example.com/edge/", app: APP.toUpperCase(), token: undefined });
  assert.equal((await first).url, "wss://example.com/edge/connect/" + APP);
  assert.deepEqual(urls, [`https://example.com/edge/${APP}/login/anonymous`]);
});

test("a proxy's 404 makes a login try the next node", async (t) => {
  serve(t, (url) => url.startsWith("http://one") ? Response.json({ message: "No route" }, { status: 404 }) : Response.json({ token: "t" }));
  assert.equal(await login({ nodes: ["http://one", "http://two"], app: APP }), "t");
});

test("auto keeps path prefixes, and lists only live nodes", async (t) => {
  const regions = [
    { host: "same" }, { host: "own", path: "/eu" }, { host: "none", path: "" }, { host: "2001:db8::1" }, { host: "[2001:db8::2]" },
    { host: "missing" }, { host: "website" }, { host: "last" },
  ];
  let left = 2, done;
  const measured = new Promise((resolve) => done = resolve);
  t.mock.method(performance, "now", () => 0);
  serve(t, (url) => {
    if (url === "https://example.com/edge/discovery/v2/ping") return Response.json(regions.map((region) => ({ ...region, port: 8443 })));
    if (url.includes("last") && !--left) setImmediate(done);
    if (url.includes("website")) return new Response("<!doctype html>");
    return Response.json({}, { status: url.includes("missing") ? 404 : 200 });
  });
  const nodes = auto("https://example.com/edge/");
  await measured;
  assert.deepEqual(nodes, [
    "https://example.com/edge", "https://same:8443/edge", "https://own:8443/eu", "https://none:8443", "https://[2001:db8::1]:8443/edge",
    "https://[2001:db8::2]:8443/edge", "https://last:8443/edge",
  ]);
});

test("a create and a first join name the region, and a reconnect does not", async (t) => {
  const { mock } = t.mock.method(globalThis, "fetch", async () => Response.json({ stateId: "id" }));
  await createRoom({ nodes: "http://one", app: APP, token: "t", region: "São Paulo" });
  assert.equal(mock.calls[0].arguments[1].headers["Trunkline-Region"], "S%C3%A3o%20Paulo");

  const { node, first } = join(t, { region: "syd" }), socket = await first;
  assert.deepEqual([...(await socket.join()).payload], [0, 0, 0, 3, ...Buffer.from("syd")]);
  const again = node.socket();
  socket.end();
  assert.deepEqual([...(await (await again).join()).payload], []);
});
