// How both clients behave when their token function fails, logs out or names another user.

import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../clock.js";
import { logout, userOf } from "../../client/client.js";
import { CLOSE, DATA, GO_AWAY, TOKEN } from "../../codec.js";
import { connect, watchRoom } from "../../rooms/page/client.js";
import { APP, FakeNode, join, text } from "../fake.js";

const tokenOf = (sub, claims) => `head.${Buffer.from(JSON.stringify({ sub, ...claims })).toString("base64url")}.signature`;
const lostIn = (events) => events.filter(([event]) => event === "lost").map(([, range]) => range);
const messagesOf = (socket) => socket.frames.filter(({ type }) => type === DATA).map(({ payload }) => text(payload));

/** Waits for the client's socket with the given index, accepts it, and returns it with the token that it presented. */
async function accept(node, index) {
  await until(() => node.sockets[index]);
  const socket = node.sockets[index];
  socket.token = text((await socket.join()).token);
  return socket;
}

/** Accepts a typed room's socket, and responds to its sync with the token's user as the view. */
async function acceptTyped(node, index) {
  const socket = await accept(node, index), { n } = JSON.parse(messagesOf(socket).at(-1));
  socket.message(1, JSON.stringify({ sync: n, version: 1, life: "life", view: userOf(socket.token) }));
  return socket;
}

async function enter(t, options) {
  t.mock.method(console, "warn", () => {});
  const node = new FakeNode();
  return { node, game: await connect({ nodes: "http://one", app: APP, stayAtNode: true, WebSocket: node.WebSocket, ...options }) };
}

/** Stands in for the login API. Each renewal increments the token's `renewals`. */
function fakeLogins(t) {
  const api = { users: 0, failure: undefined };
  t.mock.method(globalThis, "fetch", async (url, { headers, body }) => {
    const issue = (user, claims) => Response.json({ token: tokenOf(user, { iat: 0, exp: 86400, ...claims }) });
    if (!url.endsWith("/renew")) return issue(`guest${++api.users}`, { renewable: JSON.parse(body).renewable, renewals: 0 });
    const { sub, renewable, renewals } = claimsOf(headers.Authorization), failure = renewable ? api.failure : [401, "not_renewable"];
    return failure ? Response.json({ code: failure[1], message: failure[1] }, { status: failure[0] }) : issue(sub, { renewable, renewals: renewals + 1 });
  });
  t.after(() => logout({ app: APP }));
  return api;
}
const claimsOf = (token) => JSON.parse(Buffer.from(token.split(".")[1], "base64url"));

const interruptions = { "a broken connection": (socket) => socket.end(), "a draining node": (socket) => socket.say({ type: GO_AWAY }) };
for (const [name, interrupt] of Object.entries(interruptions)) {
  test(`after ${name}, a plain room sends none of its messages as another user`, async (t) => {
    let user = "ann";
    const { node, room, events } = join(t, { token: () => tokenOf(user), stayAtNode: true }), first = await accept(node, 0), shown = [];
    room.subscribe(() => shown.push(room.user));
    room.send("sent");
    user = "bob";
    interrupt(first);
    room.send("queued");
    await until(() => node.sockets[1]);
    assert.equal(shown.at(-1), "bob");
    room.send("from bob");
    assert.deepEqual([messagesOf(await accept(node, 1)), lostIn(events)], [["from bob"], [{ from: 1, to: 2 }]]);
    assert.ok(!messagesOf(first).includes("from bob"));
  });

  test(`after ${name}, a typed room closes rather than continue as another user`, async (t) => {
    let user = "ann";
    const { node, game } = await enter(t, { token: () => tokenOf(user) }), shop = game.shop(), socket = await acceptTyped(node, 0);
    const bought = assert.rejects(shop.buy(), { outcome: "unknown" });
    user = "bob";
    interrupt(socket);
    await until(() => shop.status === "closed" || node.sockets[1]);
    assert.deepEqual([node.sockets.length, game.user, shop.state], [1, "ann", "ann"]);
    assert.match(shop.error.message, /login has changed/);
    await bought;
  });
}

test("a remembered guest's unsent messages do not pass to the next guest", async (t) => {
  fakeLogins(t);
  const { node, room, events } = join(t, { token: undefined, remember: true, stayAtNode: true }), socket = await accept(node, 0);
  await logout({ app: APP });
  socket.end();
  room.send("queued");
  assert.deepEqual([messagesOf(await accept(node, 1)), lostIn(events), room.user], [[], [{ from: 1, to: 1 }], "guest2"]);
});

test("a renewal never presents another user's token", async (t) => {
  const users = ["ann", "bob", "ann"], { node } = join(t, { token: () => tokenOf(users.shift()), stayAtNode: true }), socket = await accept(node, 0);
  socket.say({ type: TOKEN }, { type: TOKEN });
  assert.equal(userOf(text((await socket.frame()).payload)), "ann");
});

test("a token function that logs out at a renewal closes the room", async (t) => {
  const tokens = [tokenOf("ann"), ""], { node, room, events } = join(t, { token: () => tokens.shift(), stayAtNode: true }), socket = await accept(node, 0);
  socket.say({ type: TOKEN });
  await until(() => room.status === "closed");
  assert.deepEqual(events.at(-1), ["status", "closed", { code: 4002, reason: "Logged out", final: true }]);
});

test("a token function retries by throwing, and logs out by returning nothing", async (t) => {
  let source = () => tokenOf("ann");
  const { node, room, events } = join(t, { token: () => source(), stayAtNode: true }), socket = await accept(node, 0);
  source = t.mock.fn(() => Promise.reject(new Error("502")));
  socket.end();
  room.send("move");
  await until(() => source.mock.callCount() > 5);
  source = () => tokenOf("ann");
  const next = await accept(node, 1);
  assert.deepEqual(messagesOf(next), ["move"]);

  source = () => "";
  next.end();
  await until(() => room.status === "closed" || node.sockets[2]);
  assert.deepEqual([events.at(-1), room.user], [["status", "closed", { code: 4002, reason: "Logged out", final: true }], "ann"]);
});

for (const remember of [false, true]) {
  test(`a ${remember ? "remembered guest" : "token function"} never opens a room as another user, even after close`, async (t) => {
    let user = "guest1";
    fakeLogins(t);
    const { node, game } = await enter(t, remember ? { remember } : { token: () => tokenOf(user) });
    user = "guest2";
    await logout({ app: APP });
    const shop = game.shop(), bought = assert.rejects(shop.buy(), { outcome: "failed", message: /login has changed/ });
    await until(() => shop.status === "closed" || node.sockets[0]);
    assert.deepEqual([node.sockets, game.user], [[], "guest1"]);
    await bought;

    await game.close();
    const next = game.shop(), retried = assert.rejects(next.buy(), { outcome: "failed", message: /login has changed/ });
    await until(() => next.status === "closed" || node.sockets[0]);
    assert.deepEqual([node.sockets, game.user], [[], "guest1"]);
    await retried;
  });

  test(`a typed guest ${remember ? "with" : "without"} remember renews one login for all rooms`, async (t) => {
    const api = fakeLogins(t), { node, game } = await enter(t, { remember }), [room] = [game.table("1"), game.table("2")];
    const sockets = [await acceptTyped(node, 0), await acceptTyped(node, 1)], tokens = [];
    for (const socket of sockets) socket.say({ type: TOKEN });
    const renewalIn = ({ frames }) => frames.find(({ type }) => type === TOKEN);
    await until(() => sockets.every(renewalIn));
    tokens.push(...sockets.map((socket) => text(renewalIn(socket).payload)));

    api.failure = [503, "not_ready"];
    sockets[0].end(4401);
    const calls = fetch.mock.callCount();
    await until(() => fetch.mock.callCount() > calls + 3);
    api.failure = undefined;
    const again = await accept(node, 2);
    assert.deepEqual([...tokens, again.token].map(claimsOf).map(({ sub, renewals }) => [sub, renewals]), [["guest1", 1], ["guest1", 1], ["guest1", 2]]);

    api.failure = [404, "login_disabled"];
    again.end(4401);
    const callsBefore = fetch.mock.callCount();
    await until(() => fetch.mock.callCount() > callsBefore + 1);
    assert.deepEqual([node.sockets.length, room.status === "closed"], [3, false]);
    api.failure = undefined;
    assert.deepEqual([userOf((await accept(node, 3)).token), game.user], ["guest1", "guest1"]);
  });
}

test("a game that connects before the login takes the first user", async (t) => {
  let token = "";
  const { node, game } = await enter(t, { token: () => token }), early = game.lobby();
  await until(() => early.status === "closed");
  assert.deepEqual([early.error.message, game.user], ["Logged out", ""]);
  token = tokenOf("ann");
  const lobby = game.lobby();
  await acceptTyped(node, 0);
  assert.deepEqual([lobby.state, game.user], ["ann", "ann"]);
});

test("close leaves the rooms of handles and stores", async (t) => {
  const { node, game } = await enter(t, { token: tokenOf("ann") }), store = watchRoom(game.inbox), handle = game.inbox();
  t.after(store.subscribe(() => {}));
  const sockets = [await acceptTyped(node, 0), await acceptTyped(node, 1)];
  let isClosed = false;
  void game.close().then(() => isClosed = true);
  await until(() => isClosed);
  assert.deepEqual([handle.status, store.get().status, ...sockets.map(({ frames }) => frames.at(-1).type)], ["closed", "closed", CLOSE, CLOSE]);
});
