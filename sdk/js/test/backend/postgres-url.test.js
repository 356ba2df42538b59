// test/postgres compares openPostgresPool with `trunkline store` on a real server.

import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { openPostgresPool } from "../../backend/store/postgres-pool.js";
import { parsePostgresURL } from "../../backend/store/postgres-url.js";

test("a database URL is split as libpq splits it", () => {
  for (const [url, want] of Object.entries({
    "postgres://ann:a+b=@db/game": { user: "ann", password: "a+b=", host: "db", database: "game" },
    "postgresql://ann:p@ss#?@[fd00::2]:6432/a%2Fb": { password: "p@ss#?", host: "fd00::2", port: "6432", database: "a/b" },
    "postgres://[fe80::1%25eth0]/game": { host: "fe80::1%eth0" },
    "postgres:///game?host=/run/postgresql&password=a+b=": { host: "/run/postgresql", password: "a+b=" },
    "postgres://db?options=endpoint%3Dx&search_path=a,%20b&role=r": { options: "endpoint=x -c search_path=a,\\ b -c role=r" },
  })) {
    const { client } = parsePostgresURL(url);
    assert.deepEqual(client, { ...client, ...want }, url);
  }
});

test("an invalid database URL names the problem, but not the password", () => {
  for (const [rest, want] of Object.entries({
    "/x@db/game": /percent-encode/,
    "%zz@db/game": /percent-encode/,
    "@fd00::2/game": /percent-encode/,
    "@a:5432,b:5432/game": /single host/,
    "@a,b/game": /only one host/,
    "@db:70000": /port/,
    "@db?sslmode=on": /sslmode must be/,
    "@db?channel_binding=yes": /channel_binding must be/,
    "@db?connect_timeout=5s": /connect_timeout/,
    "@db?require_auth=md5": /does not support require_auth/,
    "@db?hostaddr=192.0.2.1": /does not support hostaddr/,
    "@db?sslrootcert=missing.crt": /read sslrootcert: ENOENT/,
    "@db?sslcert=own.crt": /both sslcert and sslkey/,
  })) {
    assert.throws(() => parsePostgresURL(`postgres://ann:canary${rest}`), ({ message }) => want.test(message) && !message.includes("canary"), rest);
  }
});

test("without a CA of its own, verify-ca checks the name too", () => {
  const [ssl] = parsePostgresURL("postgres://db.example.com/game?sslmode=verify-ca").sslChoices;
  assert.ok(ssl.checkServerIdentity("db.example.com", { subject: {}, subjectaltname: "DNS:other.example.com" }) instanceof Error);
});

test("only a timeout closes the pool's idle connections", async () => {
  const closed = [];
  class Pool extends EventEmitter {
    idleCount = 3;
    async connect() { return { release: (destroy) => closed.push(destroy) }; }
  }
  const pool = openPostgresPool({ Pool, Client: class {} }, "postgres://db/game");
  pool.emit("release", undefined);
  pool.emit("release", new Error("duplicate key"));
  await nextTurn();
  assert.deepEqual(closed, []);
  pool.emit("release", new Error("Query read timeout"));
  await nextTurn();
  assert.deepEqual(closed, [true, true, true]);
});
