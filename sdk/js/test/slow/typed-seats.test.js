// Who gets a seat in a typed room that was loaded with users online.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Room, refuse } from "../../rooms/server/rooms.js";
import { until } from "../node.js";
import { start } from "../typed.js";

/** Starts a table with two seats, whose last backend crashed while these users were online. */
async function startTable(t, online, rejoinWait, { deletesWhenEmpty = false } = {}) {
  const refused = [];
  class Table extends Room {
    state = { log: [] };
    view() {
      return this.state.log.join();
    }
    join() {
      if (this.online.length <= 2) return void this.state.log.push(`+${this.user}`);
      refused.push(this.user);
      return refuse("full");
    }
    leave() {
      this.state.log.push(`-${this.user}`);
      if (deletesWhenEmpty && !this.online.length) this.delete();
    }
  }
  const saved = { typedRoom: 1, version: 1, life: "abc", phase: "present", state: { log: [] }, fields: ["log"], online, replies: [] };
  const game = await start(t, { table: { save: () => JSON.stringify(saved) } }, { rejoinWait });
  await game.app.do("table", () => {});
  await game.crash({ table: Table });
  return { refused, join: (user) => game.as(user).table().joined };
}

test("a visitor gets the seat of a user who does not reconnect", async (t) => {
  const { join } = await startTable(t, ["ann", "bob"], 500);
  assert.equal(await join("eve"), "-ann,-bob,+eve");
});

test("a reconnecting user keeps the seat, and only a refused visitor waits for that", async (t) => {
  const { join, refused } = await startTable(t, ["ann"], 3_600_000);
  assert.equal(await join("bob"), "+bob");
  const rejected = assert.rejects(join("eve"), { code: "full" });
  await until(() => refused.length);
  assert.equal(await join("ann"), "+bob");
  await rejected;
});

test("a visitor gets a new room if the last absent user's leave deletes the old one", async (t) => {
  const { join } = await startTable(t, ["ann", "bob"], 500, { deletesWhenEmpty: true });
  assert.equal(await join("eve"), "+eve");
});
