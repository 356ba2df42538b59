// HTTP requests of the backend's package through a proxy. The names end in .test, so only the proxy can reach them.

import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import net from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { fetchRoom, s3Bucket } from "../../backend/backend.js";
import { fetchThroughProxy } from "../../backend/network/proxied.js";
import { warnIfVersioned } from "../../backend/store/s3.js";
import { App, LONG_GRACE, memoryBucket, startNode } from "../node.js";

const KEYS = { accessKey: "a", secretKey: "s" };

async function listen(t, server) {
  const sockets = [];
  await once(server.on("connection", (socket) => sockets.push(socket)).listen(0, "127.0.0.1"), "listening");
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return server.address().port;
}

function setVariables(t, variables) {
  Object.assign(process.env, variables);
  t.after(() => Object.keys(variables).forEach((name) => delete process.env[name]));
}

/** Sets a variable to a proxy that leads every connection to one local port. It returns the addresses that the proxy was asked for. */
async function useProxy(t, variable, port, status = 200) {
  const asked = [];
  const proxy = await listen(t, http.createServer().on("connect", (request, socket) => {
    asked.push(request.url);
    socket.on("error", () => {}).write(`HTTP/1.1 ${status} Status\r\n\r\n`);
    if (status !== 200) return;
    const target = net.connect(port, "127.0.0.1").on("error", () => {});
    socket.on("close", () => target.destroy()).pipe(target).pipe(socket);
  }));
  setVariables(t, { [variable]: `127.0.0.1:${proxy}`, no_proxy: "other.test" });
  return asked;
}

test("fetchRoom goes through HTTPS_PROXY, and verifies the node", async (t) => {
  const node = await startNode(LONG_GRACE), app = new App(t, node);
  await app.serve({ request: async (room, request) => new Response(`${room.name} ${await request.text()}`) }).ready;
  const asked = await useProxy(t, "https_proxy", Number(node.client.split(":")[1]));
  const post = () => fetchRoom({ url: "https://edge.test", secret: app.secret }, "lobby", "/", { method: "POST", body: "hello" });
  await assert.rejects(post(), ({ cause }) => /CERT|SIGNATURE/.test(cause.code));
  const get = (tls) => fetchRoom({ url: "https://edge.test", secret: app.secret, tls }, "lobby");
  await assert.rejects(get({ ca: node.ca }), ({ cause }) => cause.code === "ERR_TLS_CERT_ALTNAME_INVALID");
  const tls = { ca: node.ca, servername: "localhost" };
  for (let i = 0; i < 2; i++) assert.equal(await (await get(tls)).text(), "lobby ");
  assert.deepEqual(asked.splice(0), ["edge.test:443", "edge.test:443", "edge.test:443"]);
  await assert.rejects(post(), ({ cause }) => /CERT|SIGNATURE/.test(cause.code)); // it must not use the other call's connection
  setVariables(t, { NODE_TLS_REJECT_UNAUTHORIZED: "0" });
  assert.equal(await (await post()).text(), "lobby hello");
  assert.deepEqual(asked, ["edge.test:443", "edge.test:443"]);
});

test("a bucket keeps its connection through the proxy", async (t) => {
  const seen = [], asked = await useProxy(t, "http_proxy", await listen(t, http.createServer(async (request, response) => {
    seen.push([request.method, request.headers.host, request.url, request.headers["content-length"], await text(request)].join(" ").trim());
    response.writeHead(request.method === "DELETE" ? 204 : 200).end("content");
  })));
  const bucket = s3Bucket({ url: "http://bucket.test:9000/b", ...KEYS });
  assert.equal(await bucket.create("f", "n", Buffer.from("abc")), true);
  assert.equal(String(await bucket.read("f", "n")), "content");
  await bucket.delete("f", "n");
  assert.deepEqual(seen, ["PUT bucket.test:9000 /b/f/n 3 abc", "GET bucket.test:9000 /b/f/n", "DELETE bucket.test:9000 /b/f/n"]);
  assert.deepEqual(asked, ["bucket.test:9000"]);
});

test("a proxied request follows redirects, decodes and aborts as fetch does", async (t) => {
  await useProxy(t, "http_proxy", await listen(t, http.createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url, "http://a"), body = await text(request);
    if (pathname === "/twice") return response.writeHead(200, { "content-encoding": "GZIP, x-gzip" }).end(gzipSync(gzipSync("plain")));
    if (pathname === "/stream") return response.write("start");
    if (pathname === "/") return response.writeHead(Number(searchParams.get("status")), { location: searchParams.get("to") }).end();
    response.writeHead(200, { "content-encoding": "gzip" }).end(gzipSync([request.method, request.headers.authorization, body].join()));
  })));
  const post = (query, init) => fetchThroughProxy(new URL(`http://a.test/?${query}`), { method: "POST", body: "b", headers: { authorization: "t" }, ...init });
  assert.equal(await (await post("status=307&to=/echo")).text(), "POST,t,b");
  assert.equal(await (await post("status=307&to=/twice")).text(), "plain");
  assert.equal(await (await post("status=302&to=http://b.test/echo")).text(), "GET,,");
  assert.equal((await post("status=307&to=/echo", { redirect: "manual" })).status, 307);
  await assert.rejects(post("status=307&to=%23"), ({ cause }) => /redirect/.test(cause.message));

  const controller = new AbortController(), stream = await fetchThroughProxy(new URL("http://a.test/stream"), { signal: controller.signal });
  controller.abort();
  await assert.rejects(stream.text());
  await assert.rejects(post("", { signal: controller.signal }), { name: "AbortError" });
});

test("a proxy's refusal is named, and NO_PROXY avoids it", async (t) => {
  await useProxy(t, "https_proxy", 0, 407);
  const get = (url) => fetchRoom({ url, secret: "s" }, "lobby");
  await assert.rejects(get("https://refused.test"), ({ cause }) => /HTTPS_PROXY.*valid credentials/.test(cause.message));
  t.mock.method(globalThis, "fetch", async () => new Response("direct"));
  assert.equal(await (await get("https://other.test")).text(), "direct");
});

test("only a bucket with versions causes a warning", async (t) => {
  for (const [url, version, want] of [
    ["http://127.0.0.1/b", "3sL4kqtJ", 1], ["http://127.0.0.1/b", "null", 1], ["http://127.0.0.1/b", "", 0], ["https://a.r2.cloudflarestorage.com/b", "7e", 0],
  ]) {
    t.mock.method(globalThis, "fetch", async () => new Response("1", { headers: version ? { "x-amz-version-id": version } : {} }));
    const warnings = [];
    for (const bucket of [s3Bucket({ url, ...KEYS }), memoryBucket()]) await warnIfVersioned(bucket, { warn: (line) => warnings.push(line) });
    assert.equal(warnings.filter((line) => line.includes("NoncurrentVersionExpiration")).length, want, `${url} ${version}`);
  }
});
