import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { startApp } from "@trunkline/backend/testing";
import { handlers } from "./rooms.ts";

/** Starts a node and the backend, and seats two players. */
async function startMatch(t: TestContext) {
  const app = await startApp(t, handlers, { messages: "json" });
  Object.assign(process.env, { NODE_URL: app.access.url, APP_SECRET: app.access.secret }); // for the reports to the lobby
  return { app, ann: await app.join("m0000000001", "ann"), bob: await app.join("m0000000001", "bob") };
}

test("a match goes on after a crash", async (t) => {
  const { app, ann, bob } = await startMatch(t);
  for (const player of [ann, bob, ann, bob, ann, bob]) await player.send(player === ann ? "0" : "1");
  await app.crash();
  await ann.send("0");
  assert.equal((await bob.next((view) => view.result)).result, "ann wins");
});

test("a user has one open match", async (t) => {
  const { app } = await startMatch(t);
  await assert.rejects(app.join("m0000000002", "ann"), /already have an open match/);
});
