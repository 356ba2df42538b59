import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { startGame } from "@trunkline/rooms/testing";
import { deliver } from "../mocks/provider.ts";
import { Customer, rooms } from "../rooms.ts";
import { createApp } from "../web/app.ts";
import { listen } from "./listen.ts";

const SECRET = "a secret for the tests";
const ann = { name: "ann", password: "correct horse" };
const paid = { type: "order.paid", order: { id: "order-1", user: crypto.randomUUID(), credits: 5 } };

async function start(t: TestContext, options = {}) {
  const game = await startGame(t, rooms, options), unused = "http://unused.invalid";
  const settings = { NODE_URL: unused, PROVIDER_URL: unused, APP_SECRET: SECRET, SESSION_SECRET: SECRET, WEBHOOK_SECRET: SECRET };
  const url = await listen(t, createApp(game.server, settings));
  const post = (path: string, body = {}, cookie = "") =>
    fetch(url + path, { method: "POST", headers: { "Content-Type": "application/json", cookie }, body: JSON.stringify(body) });
  const credits = async () => {
    await game.awaitPosts();
    return game.do("board", "", ({ state }) => state.credits[paid.order.user] ?? 0);
  };
  return { game, post, credits, webhook: `${url}/webhook` };
}

const cookieOf = (response: Response) => response.headers.getSetCookie().map((line) => line.split(";")[0]).join("; ");

test("a user signs up, logs in, and gets tokens with the current role", async (t) => {
  const { game, post } = await start(t);
  assert.equal((await post("/signup", { ...ann, password: "short" })).status, 400);
  assert.equal((await post("/login", ann)).status, 401);
  assert.equal((await post("/signup", ann)).status, 204);
  assert.equal((await post("/signup", { name: "ANN", password: "another one" })).status, 409);
  assert.equal((await post("/login", { ...ann, password: "another one" })).status, 401);

  const cookie = cookieOf(await post("/login", ann));
  const token = async () => (await post("/token", {}, cookie)).text();
  const claims = async () => Buffer.from((await token()).split(".")[1] ?? "", "base64url").toString();
  assert.match(await claims(), /"data":{"role":"member"}/);
  await game.server.account("ann").promote();
  assert.match(await claims(), /"data":{"role":"moderator"}/);

  const unsigned = cookie.split(";")[0];
  for (const path of ["/token", "/checkout"]) assert.equal((await post(path, {}, unsigned)).status, 401);
  await assert.rejects(game.as("bob").account("ann").joined, { code: "private" });
});

test("an order is credited once, also through a crash", async (t) => {
  const { game, webhook, credits } = await start(t);
  assert.deepEqual(await Promise.all([deliver(webhook, SECRET, paid), deliver(webhook, SECRET, paid)]), [204, 204]);
  await game.crash();
  assert.deepEqual([await deliver(webhook, SECRET, paid), await credits()], [204, 5]);
});

test("users share no idempotency keys, so one cannot evict another's", async (t) => {
  const { webhook, credits } = await start(t), sameId = { ...paid, order: { ...paid.order, user: crypto.randomUUID() } };
  assert.deepEqual([await deliver(webhook, SECRET, sameId), await deliver(webhook, SECRET, paid), await credits()], [204, 204, 5]);
});

test("the webhook credits nothing for a bad signature, an old request, an invalid order or another event", async (t) => {
  const { post, webhook, credits } = await start(t);
  assert.equal((await post("/webhook", paid)).status, 401);
  assert.equal(await deliver(webhook, "another secret", paid), 401);
  assert.equal(await deliver(webhook, SECRET, paid, Math.floor(Date.now() / 1000) - 3600), 401);
  assert.equal(await deliver(webhook, SECRET, { ...paid, order: { ...paid.order, credits: -5 } }), 400);
  assert.equal(await deliver(webhook, SECRET, { ...paid, type: "order.created" }), 204);
  assert.equal(await credits(), 0);
});

test("a bug makes the provider retry, and the payment arrives after the fix", async (t) => {
  class BrokenCustomer extends Customer {
    override pay() {
      throw new Error("a bug");
    }
  }
  const { game, webhook, credits } = await start(t, { allowFailures: true });
  await game.crash({ ...rooms, customer: BrokenCustomer });
  assert.equal(await deliver(webhook, SECRET, paid), 503);
  await game.crash(rooms);
  assert.deepEqual([await deliver(webhook, SECRET, paid), await credits()], [204, 5]);
});
