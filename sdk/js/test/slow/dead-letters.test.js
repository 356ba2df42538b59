// Dead letters from end to end: typed rooms, a real node and the command.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { readRoom } from "../../backend/backend.js";
import { appOf } from "../../backend/secret.js";
import { memoryBucket } from "../../backend/testing/backend.js";
import { sharedNode } from "../../backend/testing/node.js";
import { Room, refuse } from "../../rooms/server/rooms.js";
import { BINARY, until } from "../node.js";
import { idOf, start } from "../typed.js";

class Bag extends Room {
  state = { items: [], isOpen: false };
  give(items) {
    for (const item of items) this.post(Bag, "bob").receive(item);
  }
  receive(item) {
    if (!this.state.isOpen) return refuse("closed");
    this.state.items.push(item);
  }
  end() { this.delete(); }
  open() { this.state.isOpen = true; }
  items() { return this.state.items; }
}

/** Its `postFailed` does what the item's name says. An item that ends in "!" makes it throw once first. */
class Picky extends Bag {
  #thrown = new Set();
  async postFailed({ args: [item] }) {
    if (item.endsWith("!") && !this.#thrown.has(item)) {
      this.#thrown.add(item);
      throw new Error("a bug");
    }
    if (item.includes("refund")) this.state.items.push(item);
    if (item.includes("refuse")) return refuse("no");
    if (item.includes("keep")) return "keep";
    if (item.includes("discard")) return "discard";
  }
}

async function startBags(t, options) {
  const errors = [], store = memoryBucket();
  const game = await start(t, { bag: Bag, picky: Picky }, { ...options, store, log: { info() {}, warn() {}, error: (line) => errors.push(line) } });
  const admin = `127.0.0.1:${(await sharedNode()).admin}`, app = appOf(game.app.access.secret);
  const rooms = async (...args) => (await promisify(execFile)(BINARY, ["rooms", ...args, "--admin", admin, "--app", app])).stdout;
  const read = (name) => readRoom(store, idOf(game.app.access.secret, name));
  const awaitUnloaded = (name) => until(async () => {
    const listed = JSON.parse(await rooms("list", "--json")).rooms;
    return !listed.some(({ room, status }) => room === idOf(game.app.access.secret, name) && status !== "free");
  });
  return { game, errors, rooms, read, awaitUnloaded };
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

test("a post that postFailed overlooks stays a dead letter, also after an exception", async (t) => {
  const { game, rooms } = await startBags(t, { allowFailures: true });
  const items = ["refund", "overlook", "discard", "refuse", "refund-keep"];
  await game.server.picky("ann").give([...items, ...items.map((item) => `${item}!`)]);
  await game.awaitPosts();

  const { list } = JSON.parse(await rooms("dead-letters", "picky:ann", "--json"));
  const kept = list.map(({ data }) => /"receive",(?:"args":\[)?"(.*?)"/.exec(atob(data))[1]);
  assert.deepEqual(kept.sort(), ["overlook", "overlook!", "refund-keep", "refund-keep!", "refuse", "refuse!"]);
  assert.deepEqual(await game.server.picky("ann").items(), ["refund", "refund-keep", "refund!", "refund-keep!"]);
});

test("routine refusals that postFailed discards leave no letter and no log line", async (t) => {
  const { game, errors, read } = await startBags(t);
  await game.server.picky("ann").give([...Array(20).fill("discard"), "refund"]);
  await game.awaitPosts();
  assert.deepEqual(await game.server.picky("ann").items(), ["refund"]);
  assert.deepEqual([errors, (await read("picky:ann")).deadLetters], [[], undefined]);
});

test("an operator reaches the dead letters of a deleted room, which stays deleted", async (t) => {
  const { game, rooms, read, awaitUnloaded } = await startBags(t);
  const command = async (...args) => {
    await awaitUnloaded("bag:ann");
    return rooms("dead-letters", "bag:ann", ...args);
  };
  await game.server.bag("ann").give(["sword", "stone"]);
  await game.server.bag("ann").end();
  await until(async () => (await read("bag:ann")).deleted);
  await game.awaitPosts();
  assert.equal((await read("bag:ann")).deadLetters, 2);

  assert.match(await command(), /It keeps 2 posts/);
  assert.match(await command("--discard", "2"), /It keeps 1 post/);
  await game.server.bag("bob").open();
  assert.match(await command("--resend", "all"), /has no dead letters/);
  await until(async () => (await game.server.bag("bob").items()).length);
  assert.deepEqual(await game.server.bag("bob").items(), ["sword"]);

  await awaitUnloaded("bag:ann");
  const { deleted, content, deadLetters } = await read("bag:ann");
  assert.deepEqual([deleted, content, deadLetters], [true, undefined, undefined]);
});

test("an operator reaches the dead letters of a hibernating room", async (t) => {
  const { game, rooms, awaitUnloaded } = await startBags(t, { rejoinWait: 50, releaseAfter: 100 });
  await game.server.bag("ann").give(["sword"]);
  await game.awaitPosts();
  await awaitUnloaded("bag:ann");
  assert.match(await rooms("dead-letters", "bag:ann"), /It keeps 1 post/);
});

test("a post for which the dead letters have no space is logged whole", async (t) => {
  const { game, errors } = await startBags(t);
  const large = "x".repeat(30_000);
  for (let i = 0; i < 5; i++) await game.server.bag("ann").give([large]);
  await until(() => errors.length === 5);
  assert.deepEqual(errors.map((line) => line.includes("dead letters are full") && line.includes(large)), [false, false, false, false, true]);
});
