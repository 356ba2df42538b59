import assert from "node:assert/strict";
import { test } from "node:test";
import WebSocket from "ws";
import { issueToken } from "../../backend/backend.js";
import { connect, login, logout, userOf } from "../../client/client.js";
import { DATA, TOKEN } from "../../codec.js";
import { APP, join, text } from "../fake.js";
import { App, LONG_GRACE, startNode, until } from "../node.js";

const where = { nodes: ["http://one", "http://two"], app: APP, remember: true };
const KEY = "trunkline login " + APP, HOUR = 3600_000;
const claims = (token) => JSON.parse(Buffer.from(token.split(".")[1], "base64url"));
const refuse = (status, code) => Response.json({ code, message: code }, { status });
const offline = () => Promise.reject(new TypeError("fetch failed"));

class Storage {
  setItem(key, value) {
    this[key] = value;
  }
  removeItem(key) {
    delete this[key];
  }
}

let pages = 0;
/** Returns the module as a newly loaded page has it. */
const newPage = () => import("../../client/remember.js?" + ++pages);
const userIn = async (page, options) => claims(await page.login({ ...where, ...options })).id;

function setGlobal(name, get) {
  Object.defineProperty(globalThis, name, { get, configurable: true });
}

function emptyStorage() {
  const local = new Storage(), session = new Storage();
  setGlobal("localStorage", () => local);
  setGlobal("sessionStorage", () => session);
}

/** Empties the storage, and stands in for nodes whose tokens last a day and whose clock is decades behind. */
function fakeCluster(t) {
  emptyStorage();
  t.mock.reset(); // of an earlier cluster in the same test
  const cluster = { users: 0, renewals: 0, now: Date.now(), renew() {} };
  t.mock.method(Date, "now", () => cluster.now);
  t.mock.method(globalThis, "fetch", async (url, { headers, body }) => {
    const renews = url.endsWith("/renew"), failure = renews && await cluster.renew(url, headers);
    if (failure) return failure;
    const user = renews ? claims(headers.Authorization) : { id: "user" + ++cluster.users, renewable: JSON.parse(body).renewable };
    const iat = renews ? ++cluster.renewals : 0, payload = { ...user, name: JSON.parse(body).nickname ?? user.name, iat, exp: iat + 86400 };
    return Response.json({ token: `head.${Buffer.from(JSON.stringify(payload)).toString("base64url")}.signature` });
  });
  return cluster;
}

test("a login is renewed once per page, after half its lifetime, and when the clock jumps back", async (t) => {
  const cluster = fakeCluster(t);
  await userIn(await newPage());
  const page = await newPage(), renewals = [];
  for (const hours of [0, 11, 2, 7 * 24, -13]) {
    cluster.now += hours * HOUR;
    assert.deepEqual(await Promise.all([userIn(page), userIn(page)]), ["user1", "user1"]);
    renewals.push(cluster.renewals);
  }
  assert.deepEqual(renewals, [1, 1, 2, 3, 4]);
});

test("tabs that open at once get one user, also without a lock", async (t) => {
  let held = Promise.resolve();
  const working = { request: (_, task) => held = held.then(task) }, refusing = { request: () => Promise.reject(new Error("denied")) };
  for (const locks of [working, refusing, undefined]) {
    const cluster = fakeCluster(t), tabs = [await newPage(), await newPage()];
    setGlobal("navigator", () => ({ locks }));
    assert.deepEqual(await Promise.all(tabs.map((tab) => userIn(tab))), ["user1", "user1"]);
    assert.equal(cluster.users, locks === working ? 1 : 2);
  }
});

test("a tab can have its own user, and logout forgets both", async (t) => {
  fakeCluster(t);
  const page = await newPage(), users = async () => [await userIn(page), await userIn(page, { remember: "tab" })];
  assert.deepEqual([await users(), await users()], [["user1", "user2"], ["user1", "user2"]]);
  assert.equal(claims(JSON.parse(globalThis.sessionStorage[KEY]).token).id, "user2");
  await page.logout({ app: APP });
  assert.deepEqual(await users(), ["user3", "user4"]);
});

test("with blocked or full storage, the login lasts as long as the page", async (t) => {
  const fail = () => assert.fail("no storage");
  for (const storage of [fail, () => ({ setItem: fail })]) {
    fakeCluster(t);
    setGlobal("localStorage", storage);
    const page = await newPage();
    assert.deepEqual([await userIn(page), await userIn(page)], ["user1", "user1"]);
    await page.logout({ app: APP });
    assert.equal(await userIn(page), "user2");
  }
});

test("a corrupt entry is replaced", async (t) => {
  for (const entry of ["{", "null", "7", "{}", '{"token":7}', '{"token":"a.b.c"}', `{"token":"\\n.${btoa('{"id":"abc"}')}.c"}`]) {
    fakeCluster(t);
    globalThis.localStorage[KEY] = entry;
    assert.deepEqual([await userIn(await newPage()), await userIn(await newPage())], ["user1", "user1"], entry);
  }
});

test("a new nickname renames the user, and none keeps the name", async (t) => {
  const cluster = fakeCluster(t), page = await newPage();
  for (const [nickname, want] of [["Ann", "Ann"], ["Zoë", "Zoë"], ["Zoë", "Zoë"], [undefined, "Zoë"]]) {
    const { id, name } = claims(await page.login({ ...where, nickname }));
    assert.deepEqual([id, name], ["user1", want]);
  }
  assert.equal(cluster.renewals, 1);
});

test("only a refusal of the login creates a new user", async (t) => {
  const noRoute = () => refuse(404, "not_found");
  const cases = { // the answer to a renewal, and the outcomes before and after the token has expired
    "no network": [offline, "user1", "error"],
    "a proxy's page": [() => new Response("Who are you?", { status: 401 }), "user1", "error"],
    "the rate limit": [() => refuse(429, "too_many_requests"), "user1", "error"],
    "a node that is not ready": [() => refuse(503, "not_ready"), "user1", "error"],
    "a ban": [() => refuse(403, "banned"), "error", "error"],
    "an unknown token": [() => refuse(401, "not_renewable"), "user2", "user3"],
    "a disabled login": [() => refuse(404, "login_disabled"), "error", "error"],
    "another cluster answers first": [(url) => url.includes("one") && refuse(401, "not_renewable"), "user1", "user1"],
    "a cluster without the app answers first": [(url) => url.includes("one") && refuse(404, "app_not_found"), "user1", "user1"],
    "only another cluster answers": [(url) => url.includes("one") ? offline() : refuse(401, "not_renewable"), "user1", "error"],
    "no node has the route": [noRoute, "error", "error"],
    "one node has the route": [(url) => url.includes("one") && noRoute(), "user1", "user1"],
    "the node with the route may be down": [(url) => url.includes("one") ? offline() : noRoute(), "user1", "error"],
  };
  for (const [name, [renew, ...want]] of Object.entries(cases)) {
    const cluster = Object.assign(fakeCluster(t), { renew }), got = [];
    await userIn(await newPage());
    for (const hours of [1, 25]) {
      cluster.now += hours * HOUR;
      got.push(await userIn(await newPage()).catch(() => "error"));
    }
    assert.deepEqual(got, want, name);
  }
});

test("a majority of the nodes can reject a login while another is down", async (t) => {
  const nodes = ["http://one", "http://two", "http://three"], unknown = () => refuse(401, "not_renewable");
  const cases = { // the responses of the three nodes, and the outcome
    "a majority": [unknown, offline, unknown, "user2"],
    "a minority": [unknown, offline, offline, "user1"],
    "a cluster without the app has no vote": [unknown, offline, () => refuse(404, "app_not_found"), "user1"],
    "the last node knows the token": [unknown, unknown, () => {}, "user1"],
    "the last node has the method off": [unknown, unknown, () => refuse(404, "login_disabled"), "login_disabled"],
  };
  for (const [name, row] of Object.entries(cases)) {
    fakeCluster(t).renew = (url) => row[nodes.indexOf(new URL(url).origin)]();
    await userIn(await newPage(), { nodes });
    assert.equal(await userIn(await newPage(), { nodes }).catch((error) => error.code), row[3], name);
  }
});

test("a guest is the same user again once the login method is back on", async (t) => {
  const cluster = fakeCluster(t);
  await userIn(await newPage());
  cluster.renew = () => refuse(404, "login_disabled");
  await assert.rejects(userIn(await newPage()), { code: "login_disabled" });

  cluster.renew = () => {};
  assert.deepEqual([await userIn(await newPage()), cluster.users], ["user1", 1]);
});

test("a guest who met a blank cluster is the same user again once it is restored", async (t) => {
  const cluster = fakeCluster(t), got = [];
  let known;
  cluster.renew = (_, headers) => claims(headers.Authorization).id !== known && refuse(401, "not_renewable");
  for (known of ["user1", "user2", "user2", "user3", "user1", "user1"]) got.push(await userIn(await newPage()));
  assert.deepEqual([got, cluster.users], [["user1", "user2", "user2", "user3", "user1", "user1"], 3]);

  cluster.renew = (_, headers) => claims(headers.Authorization).id === "user1" ? refuse(401, "not_renewable") : refuse(503, "not_ready");
  await userIn(await newPage());
  assert.equal(cluster.users, 3, "a former login may still be valid");
});

test("a session renews its token when warned or rejected, and loses no message", async (t) => {
  fakeCluster(t);
  const { node, room, first, events } = join(t, { token: undefined, remember: true }), socket = await first;
  await socket.join();
  socket.say({ type: TOKEN });
  const renewed = claims(text((await socket.frame()).payload));
  room.send("hello");
  socket.end(4401);
  const next = await node.socket(), again = claims(text((await next.join()).token));
  assert.deepEqual([renewed.id, renewed.iat, again.id, again.iat, room.user], ["user1", 1, "user1", 2, "user1"]);
  assert.equal((await next.frame()).type, DATA);
  assert.ok(!events.some(([event]) => event === "lost"));
});

test("a session that becomes another user reports its unacknowledged messages", async (t) => {
  fakeCluster(t);
  const { node, room, first, events } = join(t, { token: undefined, remember: true }), socket = await first;
  await socket.join();
  room.send("hello");
  await logout({ app: APP });
  socket.end();
  await (await node.socket()).join();
  assert.equal(room.user, "user2");
  assert.deepEqual(events.filter(([event]) => event === "lost"), [["lost", { from: 1, to: 1 }]]);
});

test("at a real node, a guest outlasts the token, but neither a ban nor a deletion", async (t) => {
  emptyStorage();
  const node = await startNode(LONG_GRACE, "--token-ttl=2s"), app = new App(t, node);
  await app.serve({}).ready;
  const here = { nodes: `http://${node.client}`, app: app.id }, guest = { token: undefined, remember: true, WebSocket };
  const admin = async (method, path, body) => {
    const answer = await fetch(`http://${node.admin}/v1/apps/${app.id}/${path}`, { method, body, headers: { "Content-Type": "application/json" } });
    assert.ok(answer.ok, await answer.text());
  };
  const plain = await fetch(`${here.nodes}/${app.id}/renew`, { method: "POST", headers: { Authorization: await login(here) } });
  assert.equal((await plain.json()).code, "not_renewable", "without remember");
  const room = app.connect("lobby", {}, guest);
  await room.ready;
  const { id, exp } = claims(await login({ ...here, remember: true }));
  await until(() => claims(JSON.parse(globalThis.localStorage["trunkline login " + app.id]).token).exp > exp && room.status === "connected");
  assert.deepEqual([room.user, await userIn(await newPage(), here)], [id, id]);
  await room.close();

  await admin("DELETE", "users?user=" + id);
  const next = await userIn(await newPage(), here);
  assert.notEqual(next, id);
  await admin("POST", "bans", JSON.stringify({ user: next, durationSeconds: 60 }));
  await assert.rejects(userIn(await newPage(), here), { code: "banned" });
  await assert.rejects(app.connect("lobby", {}, { ...guest, nickname: "Eve" }).ready, { code: 4403 });
});

test("userOf knows before a connection which user the backend will see", async (t) => {
  emptyStorage();
  const node = await startNode(LONG_GRACE), app = new App(t, node), real = { nodes: `http://${node.client}`, app: app.id };
  await app.serve({ join: (_, session) => void session.send(session.user) });

  const issued = issueToken(app.secret, { user: "Änn ?>", data: { id: "other" } });
  for (const options of [{ token: await login(real) }, { token: issued }, { remember: true }]) {
    const user = userOf(options.token ?? await login({ ...real, ...options }));
    const room = connect({ ...real, ...options, room: "lobby", WebSocket });
    t.after(() => room.close());
    assert.equal(user, String(await new Promise((resolve) => room.on("message", resolve))));
  }
  assert.deepEqual(["", "a.b.c", "token"].map(userOf), ["", "", ""]);
});
