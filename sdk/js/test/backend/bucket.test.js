import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { directoryBucket, postgresBucket } from "../../backend/backend.js";
import { checkStore } from "../../backend/store/store.js";
import { testBucket } from "../../backend/testing.js";

const correct = (files) => ({
  create: async (folder, name, data) => !files.has(`${folder}/${name}`) && Boolean(files.set(`${folder}/${name}`, data)),
  read: async (folder, name) => files.get(`${folder}/${name}`),
  list: async (folder) => [...files.keys()].filter((key) => key.startsWith(`${folder}/`)).map((key) => key.split("/")[1]),
  delete: async (folder, name) => void files.delete(`${folder}/${name}`),
});

const fail = () => Promise.reject(new Error("not found"));
const cached = (method, cache = {}) => (...args) => cache[args] ??= method(...args);

/** For each rule, the flaws that break it. A flaw gets a correct bucket, and returns the methods that it replaces. */
const FLAWS = {
  "a file keeps its bytes": {
    "stores text": (b) => ({ create: (folder, name, data) => b.create(folder, name, Buffer.from(String(data))) }),
    "truncates": (b) => ({ create: (folder, name, data) => b.create(folder, name, data.subarray(0, 1 << 16)) }),
    "drops empty files": (b) => ({ create: async (folder, name, data) => !data.length || b.create(folder, name, data) }),
    "returns no Buffer": (b) => ({ read: (...file) => b.read(...file).then((data) => data && new Uint8Array(data)) }),
  },
  "a missing file is reported as missing": {
    "reads a missing file as empty": (b) => ({ read: async (...file) => await b.read(...file) ?? Buffer.of() }),
    "cannot list a missing folder": (b) => ({ list: (folder) => b.list(folder).then((names) => names.length ? names : fail()) }),
  },
  "a file is never overwritten": {
    "overwrites": (_, files) => ({ create: async (folder, name, data) => Boolean(files.set(`${folder}/${name}`, data)) }),
    "hides a conflict": (b) => ({ create: (...file) => b.create(...file).then(() => true) }),
    "overwrites and reports a conflict": (b, files) => ({
      create: (folder, name, data) => b.create(folder, name, data).finally(() => files.set(`${folder}/${name}`, data)),
    }),
  },
  "one of concurrent creates wins": {
    "looks before it writes": (b, files) => ({
      create: async (folder, name, data) => !await b.read(folder, name) && Boolean(files.set(`${folder}/${name}`, data)),
    }),
  },
  "a file appears whole": {
    "writes in place": (b, files) => ({
      create: async (folder, name, data) => await b.create(folder, name, data.subarray(0, 1)) && Boolean(files.set(`${folder}/${name}`, data)),
    }),
  },
  "folders are separate": {
    "ignores the folder": (b) => Object.fromEntries(Object.keys(b).map((method) => [method, (_, ...rest) => b[method]("", ...rest)])),
    "lists by prefix": (_, files) => ({
      list: async (folder) => [...files.keys()].filter((key) => key.startsWith(folder)).map((key) => key.split("/")[1]),
    }),
  },
  "a listing is complete": {
    "lists one page": (b) => ({ list: async (folder) => (await b.list(folder)).slice(0, 1000) }),
  },
  "a delete removes one file": {
    "never deletes": () => ({ delete: async () => {} }),
    "deletes by prefix": (_, files) => ({
      delete: async (folder, name) => files.forEach((_, key) => key.startsWith(`${folder}/${name}`) && files.delete(key)),
    }),
  },
  "a delete of a missing file succeeds": {
    "cannot delete twice": (_, files) => ({ delete: async (folder, name) => files.delete(`${folder}/${name}`) || fail() }),
  },
  "every call sees all earlier calls": {
    "caches reads": (b) => ({ read: cached(b.read) }),
    "caches listings": (b) => ({ list: cached(b.list) }),
  },
};

for (const [rule, flaws] of Object.entries(FLAWS)) {
  for (const [name, flaw] of Object.entries(flaws)) test(`a bucket that ${name} breaks the rule "${rule}"`, async () => {
    const files = new Map(), instance = () => ({ ...correct(files), ...flaw(correct(files), files) });
    await assert.rejects(testBucket(instance(), instance()), new RegExp(rule));
  });
}

test("a correct bucket passes, and is left empty", async () => {
  const files = new Map();
  await testBucket(correct(files), correct(files));
  assert.equal(files.size, 0);
  await assert.rejects(testBucket(correct(files)), /pass two instances/);
});

test("a directory keeps the rules of a bucket", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "trunkline-bucket-"));
  t.after(() => rmSync(root, { recursive: true }));
  await testBucket(directoryBucket(root), directoryBucket(root));
});

test("postgresBucket rejects bad arguments", async () => {
  const pool = { query: async () => [] };
  assert.throws(() => postgresBucket("postgres://localhost"), /invalid pool/);
  assert.throws(() => postgresBucket(pool, "chess"), /pass an object/);
  for (const table of ["", "Files", 'a"b', "a'b", "a.b.c", "1a", "a\n", "a".repeat(64), ["a"]]) {
    assert.throws(() => postgresBucket(pool, { table }), /invalid table/);
  }
  for (const prefix of ["a\0", "\ud800", "a".repeat(1025), 5]) assert.throws(() => postgresBucket(pool, { prefix }), /prefix/);
  await assert.rejects(checkStore(postgresBucket(pool)), /resolve to \{ rows \}, as pg does$/);
});

test("the check gives up on a database that does not respond, and a later call asks again", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const pool = { query: () => new Promise(() => {}) }, bucket = postgresBucket(pool), checking = checkStore(bucket);
  t.mock.timers.tick(10_000);
  await assert.rejects(checking, /"trunkline_files\/": the database does not respond/);
  pool.query = () => Promise.reject(Object.assign(new AggregateError([]), { code: "ECONNREFUSED" }));
  await assert.rejects(checkStore(bucket), /query the database: ECONNREFUSED/);
});

test("a pool of pg without timeouts causes a warning", (t) => {
  const warn = t.mock.method(console, "warn", () => {}), pool = { query: fail, idleCount: 0, listenerCount: () => 1 };
  postgresBucket({ ...pool, options: { connectionTimeoutMillis: 1, query_timeout: 1 } });
  assert.equal(warn.mock.callCount(), 0);
  postgresBucket({ ...pool, options: {} });
  assert.match(warn.mock.calls[0].arguments[0], /connectionTimeoutMillis and query_timeout/);
});

test("a slow database serves statements in order, and a silent one fails them in time", async (t) => {
  let now = 0;
  t.mock.timers.enable({ apis: ["setTimeout"] });
  t.mock.method(performance, "now", () => now);
  const running = [], results = [];
  const pass = async (ms) => {
    now += ms;
    t.mock.timers.tick(ms);
    await new Promise(setImmediate);
  };
  const { readOnly } = postgresBucket({
    idleCount: 0, listenerCount: () => 1, options: { max: 2, connectionTimeoutMillis: 5000, query_timeout: 10_000 },
    query: (_, [, name]) => new Promise((resolve) => running.push(() => resolve({ rows: [{ name }] }))),
  });
  const list = (folder) => readOnly.list(folder).then(([name]) => results.push(name), (error) => results.push(error.message));
  for (const folder of "abcdefgh") list(folder);
  for (let i = 0; i < 4; i++) {
    await pass(4000);
    assert.equal(running.length, 2);
    running.shift()();
    await pass(0);
  }
  await pass(4999);
  assert.deepEqual(results.splice(0), [..."abcd"]);
  await pass(1);
  assert.deepEqual(results.splice(0), Array(2).fill("wait for a connection: no statement has succeeded for 5000 ms"));
  for (const finish of running.splice(0)) finish();
  await pass(0);
  for (const folder of "ijk") list(folder);
  assert.equal(running.length, 2);
});
