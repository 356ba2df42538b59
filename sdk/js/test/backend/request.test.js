import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { CloseError } from "../../backend/backend.js";
import { ROOM_STORE } from "../../backend/tunnel/bodies.js";
import { ACCEPT, ACK, CLOSE, CREDIT, DATA, NOT_OWNER, RESUMED, ROOM_RELEASE } from "../../codec.js";
import { ANONYMOUS, OWN_HOST, SERVER, startRequests } from "../http.js";
import { until } from "../node.js";
import { open as openSession } from "../router.js";

const UNHANDLED = 998, UNDELIVERED = 4409, EVENTS = { headers: { "content-type": "text/event-stream" } };
const TRY_LATER = 1013, EVENT_SOURCE = { headers: ["Accept: text/event-stream"] };
const answer = (request, method = "GET") => startRequests({ request }).ask(method, "/");

/** Returns a promise with the method `open`, which resolves it. */
function gate() {
  let open;
  return Object.assign(new Promise((resolve) => open = resolve), { open });
}

test("a handler gets the standard Request and its caller, and no session", async () => {
  const { ask, router } = startRequests({
    join: assert.fail,
    request: async (room, request, { user, name, server, info }) => Response.json([
      request instanceof Request, request.method, request.url, request.headers.get("x-a"), await request.text(), user, name, server, info.address,
      room.sessions.length + router.sessionCount,
    ]),
  });
  const headers = ["Host: edge.example.com", "X-Forwarded-Proto: https", "X-A: 1", "x-a: 2"];
  const { body, whole, code } = await ask("PUT", "//a%2Fb?c=d", { headers, body: "text", flags: SERVER });
  assert.deepEqual(JSON.parse(body), [true, "PUT", "https://edge.example.com//a%2Fb?c=d", "1, 2", "text", "ann", "Ann", true, "127.0.0.1", 0]);
  assert.deepEqual([whole, code], [true, 1000]);
  const plain = JSON.parse((await ask("GET", "?c", { headers: ["Host: a b"], body: "ignored" })).body);
  assert.deepEqual([plain[2], plain[4], plain[7]], ["http://localhost/?c", "", false]);
});

test("redirects, empty bodies, cookies and HEAD keep their heads", async () => {
  const redirect = await answer(() => Response.redirect("https://example.com/", 307));
  assert.deepEqual(redirect, { code: 1000, whole: true, status: 307, headers: ["location: https://example.com/"], body: "" });
  const headers = [["set-cookie", "a=1, 2"], ["set-cookie", "b=é"], ["connection", "close"]];
  const empty = await answer(() => new Response(null, { status: 204, headers }));
  assert.deepEqual([empty.status, empty.headers], [204, ["set-cookie: a=1, 2", "set-cookie: b=é"]]);
  const head = await answer(() => new Response(Buffer.from("abc"), { headers: { "content-length": "3" } }), "HEAD");
  assert.deepEqual([head.whole, head.headers, head.body], [true, ["content-length: 3"], ""]);
});

test("a fetched response loses the headers of its encoding, and a compressed one keeps them", async (t) => {
  const zipped = gzipSync("decoded"), headers = { "content-encoding": "gzip", "content-length": zipped.length };
  const server = createServer((_, response) => response.writeHead(200, headers).end(zipped)).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const fetched = await answer(() => fetch(`http://127.0.0.1:${server.address().port}`));
  assert.deepEqual([fetched.body, fetched.headers.filter((line) => !line.startsWith("date"))], ["decoded", []]);
  assert.deepEqual((await answer(() => new Response(zipped, { headers }))).headers, ["content-encoding: gzip"]);
});

test("a redirect stays in its room", async () => {
  async function redirect(request, flags) {
    const headers = ["Host: edge.test", "X-Forwarded-Proto: https", "X-Forwarded-Prefix: /base/room/a%20b"];
    return (await startRequests({ request }).ask("GET", "/", { headers, flags })).headers.join();
  }
  const locations = JSON.parse(readFileSync(new URL("../testdata/locations.json", import.meta.url)));
  for (const [location, want] of Object.entries(locations)) {
    assert.equal(await redirect(() => new Response(null, { status: 302, headers: { location } })), `location: ${want}`);
  }
  const toX = (_, { url }) => Response.redirect(new URL("/x", url));
  assert.equal(await redirect(toX), "location: https://edge.test/base/room/a%20b/x");
  assert.equal(await redirect(toX, OWN_HOST), "location: https://edge.test/x");
});

test("an EventSource gets the handler's 503, but not the SDK's", async () => {
  const listen = (request) => startRequests({ request }).ask("GET", "/", EVENT_SOURCE);
  assert.deepEqual(await listen(() => Promise.reject(new CloseError(4100))), { code: TRY_LATER });
  assert.equal((await listen(() => Promise.reject(new CloseError(4600)))).status, 403);
  assert.equal((await listen(() => new Response("", { status: 503 }))).status, 503);
});

test("a failed handler gives its status, and a room without a store goes on", async () => {
  const used = new Response("once");
  await used.text();
  const cases = [
    [400, (request) => request.json()], [400, (request) => request.clone().formData()], [500, () => JSON.parse("{")],
    [500, (request) => request.text().then(() => request.json())], [500, () => {}], [500, () => "text"], [500, Response.error], [500, () => used],
    [500, () => new Response("", { headers: { a: "\x01" } })], [500, () => new Response("", { headers: { a: "a".repeat(20 << 10) } })],
    [403, () => Promise.reject(new CloseError(4600))], [503, () => Promise.reject(new CloseError(4100))],
  ];
  let handler;
  const { ask, errors, router } = startRequests({ request: (_, request) => handler(request) });
  for (const [status, next] of cases) {
    handler = next;
    assert.equal((await ask("POST", "/", { body: "{" })).status, status, String(next));
    assert.equal(errors.splice(0).length, status === 500 ? 1 : 0);
  }
  assert.equal(router.rooms.get(2n).phase, "active");
});

test("some requests never reach a handler", async () => {
  const { ask } = startRequests({ request: assert.fail });
  assert.equal((await ask("TRACE", "/")).status, 501);
  assert.match((await answer(undefined)).body, /add the handler request/);
});

test("the head of a silent stream leaves at once, and the client's Close cancels the stream", async () => {
  let source, signal, canceled = false;
  const { send, frames } = startRequests({
    request(_, request) {
      ({ signal } = request);
      return new Response(new ReadableStream({ start: (controller) => source = controller, cancel: () => canceled = true }), EVENTS);
    },
  });
  const response = send("GET", "/");
  assert.deepEqual(await response.begun(), { code: undefined, whole: false, status: 200, headers: ["content-type: text/event-stream"], body: "" });
  source.enqueue("data: 1\n\n");
  await until(() => response.now.body === "data: 1\n\n");
  assert(!signal.aborted);
  response.cancel();
  await nextTurn();
  assert(signal.aborted && canceled);
  assert.equal(frames.filter(({ type }) => type === CLOSE).length, 1);
});

test("a stream that fails is not complete", async () => {
  const { ask, errors } = startRequests({ request: () => new Response(new ReadableStream({ pull: () => Promise.reject(new Error("broken")) })) });
  assert.equal((await ask("GET", "/")).code, 1011);
  assert.match(String(errors), /broken/);
});

test("a slow reader stops only its own response", async () => {
  let produced = 0;
  const pull = (controller) => produced++ < 200 ? controller.enqueue(Buffer.alloc(10_000, "x")) : controller.close();
  const { send, ask, receive } = startRequests({ request: (_, { url }) => new Response(url.endsWith("large") ? new ReadableStream({ pull }) : "small") });
  const large = send("GET", "/large");
  await large.begun();
  assert.equal((await ask("GET", "/")).body, "small");
  assert.equal(large.now.body.length, 530_000);
  assert(produced < 60);
  await until(() => {
    receive({ type: CREDIT, size: 1 << 20 }, { type: ACK, channel: large.channel, seq: large.messages().length });
    return large.now.code;
  });
  assert.deepEqual([large.now.code, large.now.body.length], [1000, 2_000_000]);
});

test("a response is not complete if its room leaves before its bytes", async () => {
  const { send, receive, router } = startRequests({ request: () => new Response("x".repeat(30_000)) });
  const responses = Array.from({ length: 36 }, () => send("GET", "/")); // the room's credit covers 34
  await router.rooms.get(2n).idle();
  receive({ type: NOT_OWNER });
  assert.deepEqual(responses.slice(33).map(({ now }) => now.code), [1000, UNDELIVERED, UNDELIVERED]);
});

test("a room with a hung handler keeps 1,024 requests, and skips those whose client has left", async () => {
  const hung = gate(), handled = [];
  const { send, ask } = startRequests({ request: (_, { url }) => (handled.push(url.slice(16)), hung.then(() => new Response())) });
  send("GET", "/first");
  await until(() => handled.length);
  const waiting = Array.from({ length: 1024 }, () => send("GET", "/left"));
  assert.equal((await ask("GET", "/refused")).status, 503);
  assert.deepEqual(await ask("GET", "/refused", EVENT_SOURCE), { code: TRY_LATER });
  for (const response of waiting) response.cancel();
  const last = send("GET", "/last");
  hung.open();
  assert.equal((await last.ended()).status, 200);
  assert.deepEqual(handled, ["/first", "/last"]);
});

test("a move finishes the begun requests, ends streams and returns later requests, all before the release", async () => {
  const streams = { "/events": () => new Response(new ReadableStream(), EVENTS), "/large": () => new Response("x".repeat(600_000)) };
  const { send, receive, frames, router } = startRequests({ request: (_, { url }) => streams[url.slice(16)](), save() {} });
  const events = send("GET", "/events"), large = send("GET", "/large");
  receive({ type: ROOM_STORE });
  const late = send("POST", "/late");
  await until(() => router.rooms.get(2n).phase === "releasing");
  receive({ type: ACK, channel: large.channel, seq: large.messages().length });
  await until(() => frames.at(-1).type === ROOM_RELEASE);
  assert.deepEqual([events, large, late].map(({ now }) => now.code), [UNDELIVERED, 1000, UNHANDLED]);
  assert.equal(send("POST", "/later").now.code, UNHANDLED);
});

test("a begun response gets 3 seconds at a move", async (t) => {
  const { send, receive } = startRequests({ request: () => new Response(new ReadableStream()), save() {} }), slow = send("GET", "/");
  await slow.begun();
  t.mock.timers.enable({ apis: ["setTimeout"] });
  receive({ type: ROOM_STORE });
  const codeAfter = async (ms) => {
    for (const step of [0, 0, ms, 0]) {
      t.mock.timers.tick(step);
      await nextTurn();
    }
    return slow.now.code;
  };
  assert.deepEqual([await codeAfter(2999), await codeAfter(1)], [undefined, UNDELIVERED]);
});

test("before a change of tunnel, the running handler finishes and the other requests go back", async () => {
  const running = gate(), finish = gate();
  const { send, router } = startRequests({ request: () => (running.open(), finish.then(() => new Response())) });
  const first = send("POST", "/"), second = send("POST", "/");
  await running;
  const settled = router.settleRequests();
  finish.open();
  await settled;
  assert.deepEqual([first, second, send("POST", "/")].map(({ now }) => now.code), [1000, UNHANDLED, UNHANDLED]);
});

test("a request waits for the lease, and ends with its tunnel", async () => {
  const signals = [], { send, router } = startRequests({ request: (_, { signal }) => (signals.push(signal), new Response(new ReadableStream())) });
  await send("GET", "/").begun();
  router.lease.end();
  const paused = send("POST", "/");
  await nextTurn();
  router.rooms.get(2n).suspend();
  assert.deepEqual([signals.map(({ aborted }) => aborted), paused.now.code], [[true], UNHANDLED]);
});

test("an upgrade gets its 101 before the messages of join, and only once", async () => {
  const { send, frames } = startRequests({ join: (_, session) => session.send(`${session.request.url} ${session.request.headers.get("cookie")}`) });
  const upgrade = { transport: "plain-websocket", headers: ["Sec-WebSocket-Protocol: chat , other", "Cookie: a=1"] };
  const fresh = send("GET", "/doc?v=1", upgrade), resumed = send("GET", "/old", { ...upgrade, user: "bob", frame: { flags: RESUMED } });
  await until(() => frames.filter(({ type }) => type === ACCEPT).length === 2);
  assert.deepEqual([fresh.now.status, fresh.now.headers], [101, ["sec-websocket-protocol: chat"]]);
  assert.equal(String(fresh.messages()[1].payload), "http://localhost/doc?v=1 a=1");
  assert.deepEqual(resumed.messages().map(({ payload }) => String(payload)), ["http://localhost/old a=1"]);
});

test("a room that has admitted an anonymous caller stays", async () => {
  for (const transport of ["http", "plain-websocket"]) {
    const { send, ask, router } = startRequests({ request: (_, { method }) => new Response("", { status: method === "GET" ? 200 : 401 }) });
    const admitted = send("GET", "/", { flags: ANONYMOUS, transport });
    await admitted.begun();
    admitted.cancel();
    await ask("POST", "/", { flags: ANONYMOUS });
    await router.rooms.get(2n).idle();
    assert.equal(router.rooms.get(2n).phase, "active");
  }
});

test("the credit for bodies returns, whether or not a handler sees them", async () => {
  const { send, ask, receive, frames } = startRequests({ request: () => new Response() }), body = Buffer.alloc(32_704);
  const canceled = send("POST", "/", { body }), refused = send("TRACE", "/", { body });
  canceled.cancel();
  await refused.ended();
  receive({ type: DATA, channel: refused.channel, seq: 2, payload: body });
  await ask("POST", "/", { body });
  assert.deepEqual(frames.filter(({ type }) => type === CREDIT).map(({ size }) => size), [128 << 10]);
});

test("a stalled response does not delay the release of a room with a session", async (t) => {
  const { send, receive, frames, router } = startRequests({ request: () => new Response(new ReadableStream()) }), stalled = send("GET", "/");
  receive({ ...openSession, channel: 99 });
  await until(() => stalled.messages().length);

  t.mock.timers.enable({ apis: ["setTimeout"] });
  router.rooms.get(2n).release();
  for (const step of [0, 0, 3000, 0, 0]) {
    t.mock.timers.tick(step);
    await nextTurn();
  }
  assert.equal(frames.at(-1).type, ROOM_RELEASE);
});
