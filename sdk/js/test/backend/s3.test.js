import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { openStore, s3Bucket } from "../../backend/backend.js";
import { CredentialsSource } from "../../backend/store/s3-credentials.js";
import { S3Request } from "../../backend/store/s3-request.js";
import { checkStore } from "../../backend/store/store.js";
import { testBucket } from "../../backend/testing.js";

const KEYS = { accessKey: "a", secretKey: "s" };
const failure = (status, code, headers) => new Response(`<Error><Code>${code}</Code></Error>`, { status, headers });
const listing = (content) => new Response(`<ListBucketResult>${content}</ListBucketResult>`);

/** Returns a bucket whose requests go to a function in memory. The clock then runs fast until the test ends. */
function mockBucket(t, respond, options = KEYS) {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"], now: 1e12 });
  let ticker = setImmediate(function tick() {
    t.mock.timers.tick(25);
    ticker = setImmediate(tick);
  });
  t.after(() => clearImmediate(ticker));
  t.mock.method(globalThis, "fetch", async (url, init) => respond({ url, ...init }));
  return s3Bucket({ url: "http://127.0.0.1/b", ...options });
}

/** Returns a server with the bucket "b". */
const fakeS3 = (files = new Map()) => ({ url, method, body }) => {
  const key = url.pathname.slice("/b/".length), prefix = url.searchParams.get("prefix");
  if (prefix) return listing([...files.keys()].filter((each) => each.startsWith(prefix)).map((each) => `<Contents><Key>${each}</Key></Contents>`).join(""));
  if (method === "GET") return files.has(key) ? new Response(files.get(key)) : failure(404, "NoSuchKey");
  if (method === "PUT" && files.has(key)) return failure(412, "PreconditionFailed");
  if (method === "PUT") files.set(key, body);
  else files.delete(key);
  return new Response();
};

/** Moves a room through three writers, and checks the bucket after the first one. */
async function useStore(bucket) {
  for (let content = "", epoch = 1n; epoch <= 3n; epoch++) {
    const { writer, state } = await openStore(bucket, "5", epoch);
    assert.deepEqual([String(state.content ?? ""), writer.opensSinceCommit], [content, 1]);
    for (let i = 0; i < 3; i++) await writer.commit({ content: Buffer.from(content += "x"), name: "my room" });
    await checkStore(bucket);
  }
}

for (const [status, code, executed] of [
  [0, "", false], [0, "", true], [500, "InternalError", false], [500, "InternalError", true], [502, "", true], [503, "SlowDown", false],
  [503, "", true], [504, "", true], [429, "", false], [409, "ConditionalRequestConflict", false], [400, "RequestTimeout", false],
]) test(`the store survives status ${status} ${code} ${executed ? "after" : "before"} every request`, async (t) => {
  const server = fakeS3();
  let fails = false;
  await useStore(mockBucket(t, (request) => {
    fails = !fails;
    if (!fails) return server(request);
    if (executed) server(request);
    return status ? failure(status, code) : Promise.reject(new TypeError("fetch failed"));
  }));
});

test("S3 keeps the rules of a bucket", async (t) => {
  const server = fakeS3();
  t.mock.method(globalThis, "fetch", async (url, init) => server({ url, ...init }));
  const bucket = s3Bucket({ url: "http://127.0.0.1/b", ...KEYS });
  await testBucket(bucket, bucket);
});

test("a retry does not claim the file of another writer", async (t) => {
  const server = fakeS3(new Map([["room-1/seal", Buffer.from("theirs")]]));
  let requests = 0;
  const bucket = mockBucket(t, (request) => requests++ ? server(request) : failure(500, "InternalError"));
  assert.equal(await bucket.create("room-1", "seal", Buffer.from("ours")), false);
});

test("the store works with one write per second and key", async (t) => {
  const server = fakeS3(), written = new Map();
  let limited = 0;
  const bucket = mockBucket(t, (request) => {
    if (request.method === "GET") return server(request);
    if (Date.now() - written.get(request.url.href) < 1000) return limited++, failure(429, "TooManyRequests");
    written.set(request.url.href, Date.now());
    return server(request);
  });
  await useStore(bucket);
  limited = 0;
  await openStore(bucket, "6", 1n);
  assert.equal(limited, 0);
});

for (const [status, headers, requests, message] of [
  [503, {}, 9, /status 503/], [429, { "retry-after": "4" }, 3, /status 429/], [403, {}, 1, /its credentials/], [409, {}, 1, /status 409/],
  [200, { "x-guploader-uploadid": "1" }, 1, /Google Cloud Storage is unsupported/],
]) test(`a request with status ${status} fails after ${requests} attempts`, async (t) => {
  await assert.rejects(mockBucket(t, () => failure(status, "", headers)).create("room-1", "seal", Buffer.from("data")), message);
  assert.equal(fetch.mock.callCount(), requests);
});

test("a silent server gets a second attempt, and the request has a deadline", async (t) => {
  const bucket = mockBucket(t, ({ signal }) => once(signal, "abort").then(() => signal.throwIfAborted()));
  await assert.rejects(bucket.list("room-1"), /timeout after 10 s/);
  assert.equal(fetch.mock.callCount(), 2);
});

test("a body that breaks off is requested again, and a redirect is not followed", async (t) => {
  let requests = 0;
  const server = createServer((request, response) => {
    if (request.method === "PUT") response.writeHead(303, { location: "/elsewhere" }).end();
    else if (requests++) response.end("whole");
    else response.writeHead(200, { "content-length": 5 }).write("wh", () => request.socket.destroy());
  }).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const bucket = s3Bucket({ url: `http://127.0.0.1:${server.address().port}`, ...KEYS });
  assert.equal(String(await bucket.read("room-1", "seal")), "whole");
  await assert.rejects(bucket.create("room-1", "seal", Buffer.from("data")), /status 303.*URL and region/);
});

test("a listing follows tokens, and always ends", async (t) => {
  const truncated = "<IsTruncated>true</IsTruncated>", token = (text) => `${truncated}<NextContinuationToken>${text}</NextContinuationToken>`;
  const key = (name) => `<Contents><Key>room-1/${name}</Key></Contents>`;
  const pages = { "": token("1/+ &#x3d;&amp;"), "1/+ =&": token("2") + key("a"), "2": truncated + key("b"), "room-1/b": key("c") };
  let page = (after) => pages[after];
  const bucket = mockBucket(t, async ({ url: { searchParams }, signal }) => {
    await new Promise((resolve) => setTimeout(resolve, 1000));
    signal.throwIfAborted();
    assert.deepEqual([...searchParams.keys()], [...searchParams.keys()].sort(), "the signature needs a sorted query");
    return listing(page(searchParams.get("continuation-token") ?? searchParams.get("start-after") ?? ""));
  });
  assert.deepEqual(await bucket.list("room-1"), ["a", "b", "c"]);
  for (page of [() => truncated, () => token("same")]) await assert.rejects(bucket.list("room-1"), /without a new continuation token/);
  page = (after) => token(`${after}x`);
  await assert.rejects(bucket.list("room-1"), /timeout after 10 s/);
});

test("the standard variables apply unless keys are set", async (t) => {
  const { env } = process;
  t.after(() => process.env = env);
  process.env = { AWS_ACCESS_KEY_ID: "env", AWS_SECRET_ACCESS_KEY: "secret", AWS_SESSION_TOKEN: "token\r\n", AWS_REGION: "eu-west-3" };
  let sent;
  const bucket = mockBucket(t, ({ headers }) => (sent = `${headers.authorization} ${headers["x-amz-security-token"]}`, failure(403, "AccessDenied")), {});
  await assert.rejects(bucket.read("room-1", "seal"), /403/);
  assert.match(sent, /Credential=env\/\d+\/eu-west-3\/.*;x-amz-security-token,.* token$/);
  await assert.rejects(s3Bucket({ url: "http://127.0.0.1/b", ...KEYS }).read("room-1", "seal"), /403/);
  assert.match(sent, /Credential=a\/\d+\/us-east-1\/.* undefined$/);
  process.env = {};
  await assert.rejects(bucket.read("room-1", "seal"), /no credentials are set/);
});

test("credentials are refreshed before they expire, and when the server rejects them", async (t) => {
  let issued = 0, revoked = 0, used, outage;
  const credentials = () => outage?.() ?? { accessKeyId: String(++issued), secretAccessKey: "s", expiration: new Date(Date.now() + 3_600_000) };
  const bucket = mockBucket(t, ({ headers }) => {
    used = Number(/Credential=(\d+)/.exec(headers.authorization)[1]);
    return used <= revoked ? failure(400, "ExpiredToken") : new Response();
  }, { credentials });
  const keyAfter = (seconds) => (t.mock.timers.tick(1000 * seconds), bucket.delete("room-1", "seal").then(() => used));
  assert.deepEqual(await Promise.all([keyAfter(0), keyAfter(0)]), [1, 1]);
  assert.equal(await keyAfter(3500), 1);
  assert.equal(await keyAfter(60), 2);
  revoked = 2;
  assert.equal(await keyAfter(0), 3);
  outage = () => Promise.reject(new Error("no role"));
  assert.equal(await keyAfter(3570), 3);
  await assert.rejects(keyAfter(60), /get credentials.*no role/);
  outage = () => new Promise(() => {});
  await assert.rejects(keyAfter(0), /get credentials.*timeout/);
  [outage, revoked] = [undefined, 9];
  await assert.rejects(keyAfter(0), /ExpiredToken/);
  assert.equal(issued, 5);
});

test("the URL shows Google Cloud Storage, and the region of Amazon S3", () => {
  const source = new CredentialsSource(KEYS);
  for (const url of ["https://storage.googleapis.com/games", "https://games.storage.googleapis.com", "gs://games"]) {
    assert.throws(() => new S3Request(source, "GET", url), /Google Cloud Storage is unsupported/);
  }
  for (const url of ["s3://games", "undefined/"]) assert.throws(() => new S3Request(source, "GET", url), /invalid url/);
  assert.equal(source.region(new URL("https://games.s3.eu-west-1.amazonaws.com")), "eu-west-1");
  assert.equal(source.region(new URL("https://games.s3.amazonaws.com")), "us-east-1");
});
