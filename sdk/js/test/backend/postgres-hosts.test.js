// test/postgres compares the choice of a host with psql's on real servers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Host, HostSelector } from "../../backend/store/postgres-hosts.js";
import { until } from "../clock.js";

const TIMEOUT_MS = 5000, DISTANT_MS = 8 * 300;
const primary = { standby: false, readOnly: false }, standby = { standby: true, readOnly: true };
const dead = () => ({ ms: TIMEOUT_MS, error: new Error("timeout expired") });
const failing = (code) => ({ ms: 1, error: Object.assign(new Error(`failed with ${code}`), { code }) });

/** Each server responds to a probe after `ms`, with the `session` or `error` that it had at the probe's start. */
function selectorOf(target, servers) {
  return new HostSelector(servers.map((server, i) => new Host(`h${i + 1}`, async () => {
    const { ms, session, error } = server;
    server.probes = (server.probes ?? 0) + 1;
    await new Promise((resolve) => setTimeout(resolve, ms));
    if (!session) throw error;
    return session;
  })), target);
}

async function search(selector) {
  const start = Date.now();
  let found;
  selector.distrust(selector.lastHost);
  selector.choose().then(() => found = selector.choice.host.name, (error) => found = error.message);
  await until(() => found);
  return [found, Date.now() - start];
}

test("a distant first host keeps its precedence, and a dead one delays only the first search", async () => {
  const servers = [{ ms: DISTANT_MS, session: primary }, { ms: 1, session: primary }], selector = selectorOf("read-write", servers);
  assert.deepEqual(await search(selector), ["h1", DISTANT_MS]);

  Object.assign(servers[0], dead(), { session: undefined });
  const [found, ms] = await search(selector);
  assert.ok(found === "h2" && ms >= 3000 && ms <= 3250, `${found} after ${ms} ms`);
  await until(() => Date.now() > 1_800_000_000_000 + DISTANT_MS + TIMEOUT_MS - 1);
  assert.deepEqual(await search(selector), ["h2", 1]);
});

test("a search that waits for a dead host notices a promotion", async () => {
  const servers = [dead(), { ms: 10, session: standby }], selector = selectorOf("read-write", servers);
  assert.deepEqual(await search(selector), ["no host matches target_session_attrs=read-write (h1: timeout expired; h2 is a standby)", TIMEOUT_MS]);

  setTimeout(() => servers[1].session = primary, 500);
  const [found, ms] = await search(selector);
  assert.ok(found === "h2" && ms < 800, `${found} after ${ms} ms`);
});

test("after a switchover, the former primary's restart does not delay the choice", async () => {
  const servers = [failing("ECONNREFUSED"), { ms: 200, session: standby }], selector = selectorOf("read-write", servers);
  assert.match((await search(selector))[0], /no host matches/);
  Object.assign(servers[0], { ms: DISTANT_MS, session: standby });
  servers[1].session = primary;
  const [found, ms] = await search(selector);
  assert.ok(found === "h2" && ms < DISTANT_MS / 2, `${found} after ${ms} ms`);
});

test("a former primary that returns does not overtake a slower host", async () => {
  const servers = [{ ms: DISTANT_MS, session: standby }, failing("ECONNREFUSED")], selector = selectorOf("read-write", servers);
  assert.match((await search(selector))[0], /no host matches/);
  for (const server of servers) server.session = primary;
  assert.equal((await search(selector))[0], "h1");
});

// If Patroni hangs, the former primary stays writable, but its commits wait forever for the standby that has been promoted.
test("a host on which a statement has timed out is tried last", async () => {
  const servers = [{ ms: 1, session: primary }, { ms: 300, session: standby }], selector = selectorOf("read-write", servers);
  async function searchAfterTimeout() {
    selector.noteTimeout(selector.lastHost);
    return (await search(selector))[0];
  }
  await search(selector);
  assert.equal(await searchAfterTimeout(), "h1");
  servers[1].session = primary;
  assert.equal(await searchAfterTimeout(), "h2");
  assert.equal((await search(selector))[0], "h2");
  assert.equal(await searchAfterTimeout(), "h1");
});

test("a timeout leads neither to a standby nor to a later host's failed login", async () => {
  for (const [target, second] of [["any", { ms: 1, session: standby }], ["read-write", failing("28P01")]]) {
    const selector = selectorOf(target, [{ ms: 10, session: primary }, second]);
    await search(selector);
    selector.noteTimeout(selector.lastHost);
    assert.equal((await search(selector))[0], "h1");
  }
});

test("only an unavailable host is skipped", async () => {
  const searchAfter = async (code) => (await search(selectorOf("any", [failing(code), { ms: 0, session: primary }])))[0];
  for (const code of ["ECONNREFUSED", "ENOTFOUND", "EAI_AGAIN", "57P03", "08P01"]) assert.equal(await searchAfter(code), "h2");
  for (const code of ["28P01", "3D000", "53300", "ERR_TLS_CERT_ALTNAME_INVALID"]) assert.equal(await searchAfter(code), `h1: failed with ${code}`);
});

test("a failed login does not hide an earlier host that is slow, and is not repeated", async () => {
  const servers = [{ ms: 4500, session: primary }, failing("28P01")];
  assert.deepEqual(await search(selectorOf("any", servers)), ["h1", 4500]);
  assert.equal(servers[1].probes, 1);
});

test("connections share one search, and its choice", async () => {
  const server = { ms: 10, session: primary }, selector = selectorOf("any", [server, dead()]);
  selector.choose();
  await search(selector);
  await selector.choose();
  assert.equal(server.probes, 1);
});
