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
    const parsed = parsePostgresURL(url), client = { ...parsed.client, ...parsed.servers[0] };
    assert.deepEqual(client, { ...client, ...want }, url);
  }
});

test("hosts and ports are paired as libpq pairs them", (t) => {
  const { env } = process;
  t.after(() => process.env = env);
  process.env = { PGHOST: "x,y", PGPORT: "7,8", PGTARGETSESSIONATTRS: "primary" };
  for (const [rest, want] of Object.entries({
    "a:1,[::1]:2/game?target_session_attrs=read-write": "a 1, ::1 2: read-write",
    "a,b:2,/game": "a 5432, b 2, localhost 5432: primary",
    "a,b": "a 5432, b 5432: primary",
    "a,b?port=3": "a 3, b 3: primary",
    "?host=/run/postgresql,::1": "/run/postgresql 7, ::1 8: primary",
    "/game": "x 7, y 8: primary",
    "a:1?target_session_attrs=unknown": "a 1: any",
  })) {
    const { servers, target } = parsePostgresURL(`postgres://ann:a,b@${rest}`);
    assert.equal(`${servers.map(({ host, port }) => `${host} ${port}`).join(", ")}: ${target}`, want, rest);
  }
});

test("channel_binding=require rejects a version of pg that would ignore it", () => {
  assert.throws(() => openPostgresPool({ Pool: EventEmitter, Client: class {} }, "postgres://db?channel_binding=require"), /needs pg 8\.14 or later/);
});

test("an invalid database URL names the problem, but not the password", () => {
  for (const [rest, want] of Object.entries({
    "/x@db/game": /percent-encode/,
    "%zz@db/game": /percent-encode/,
    "@fd00::2/game": /percent-encode/,
    "@a:5432,b:x/game": /commas between several hosts/,
    "@a:5432,b:70000/game": /port must be/,
    "@a,b,c/game?port=1,2": /3 hosts, so give one port or 3/,
    "@a/game?port=1,2": /port must be/,
    "@a,b/game?target_session_attrs=constructor": /target_session_attrs must be/,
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
  const [ssl] = parsePostgresURL("postgres://db.example.com/game?sslmode=verify-ca").servers[0].sslChoices;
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
