// Dead letters from end to end: typed rooms, a real node and the command.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { appOf } from "../../backend/secret.js";
import { sharedNode } from "../../backend/testing/node.js";
import { Room, refuse } from "../../rooms/server/rooms.js";
import { BINARY, until } from "../node.js";
import { start } from "../typed.js";

class Bag extends Room {
  state = { items: [], isOpen: false };
  give(items) {
    for (const item of items) this.post(Bag, "bob").receive(item);
  }
  receive(item) {
    if (!this.state.isOpen) return refuse("closed");
    this.state.items.push(item);
  }
  open() { this.state.isOpen = true; }
  items() { return this.state.items; }
}

async function startBags(t) {
  const errors = [];
  const game = await start(t, { bag: Bag }, { log: { info() {}, warn() {}, error: (line) => errors.push(line) } });
  const admin = `127.0.0.1:${(await sharedNode()).admin}`, app = appOf(game.app.access.secret);
  const rooms = async (...args) => (await promisify(execFile)(BINARY, ["rooms", ...args, "--admin", admin, "--app", app])).stdout;
  return { game, errors, rooms };
}

test("an operator sees refused posts, and resends or discards them after a crash", async (t) => {
  const { game, errors, rooms } = await startBags(t);
  await game.as("ann").bag("ann").joined;
  await game.server.bag("ann").give(["sword", "stone", "bow"]);
  await game.awaitPosts();
  assert.equal(errors.filter((line) => line.includes("as a dead letter")).length, 3);
  assert.match(await rooms("why", "bag:ann"), /1\. To "bag:bob", .* ago, refused: "closed"\. Data: .*sword/);

  await game.crash();
  await game.server.bag("bob").open();
  await assert.rejects(rooms("dead-letters", "bag:ann", "--resend", "9"), /lists no dead letter 9/);
  await assert.rejects(rooms("dead-letters", "bag:ann", "--resend", "first"), /pass the number of a dead letter, or all/);
  assert.match(await rooms("dead-letters", "bag:ann", "--discard", "2"), /It keeps 2 posts/);
  assert.match(await rooms("dead-letters", "bag:ann", "--resend", "all"), /has no dead letters/);
  await game.awaitPosts();
  assert.deepEqual(await game.server.bag("bob").items(), ["sword", "bow"]);
});

test("a post for which the dead letters have no space is logged whole", async (t) => {
  const { game, errors } = await startBags(t);
  const large = "x".repeat(30_000);
  for (let i = 0; i < 5; i++) await game.server.bag("ann").give([large]);
  await until(() => errors.length === 5);
  assert.deepEqual(errors.map((line) => line.includes("dead letters are full") && line.includes(large)), [false, false, false, false, true]);
});
