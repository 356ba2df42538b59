import assert from "node:assert/strict";
import { test } from "node:test";
import { startApp } from "@trunkline/backend/testing";
import { handlers } from "./rooms.ts";

test("two players meet, and their match goes on after a crash", async (t) => {
  const app = await startApp(t, handlers, { messages: "json" });
  async function findMatch(user: string) {
    const lobby = await app.join("lobby", user);
    await lobby.send("find");
    return app.join((await lobby.next((view) => view.found)).found, user);
  }
  const ann = await findMatch("ann"), bob = await findMatch("bob");
  await ann.next((view) => view.players.length === 2);
  for (const player of [ann, bob, ann, bob, ann, bob]) await player.send(player === ann ? "0" : "1");
  await app.crash();
  await ann.send("0");
  assert.equal((await bob.next((view) => view.result)).result, "ann wins");
});
