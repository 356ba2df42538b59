// Mixes a release that lacks tasks, server calls, unsaved calls and moderation with today's @trunkline/rooms.
//
//   TRUNKLINE=BINARY node typed-features.test.mjs CHECKOUT

import assert from "node:assert/strict";
import { once } from "node:events";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { describe, test } from "node:test";
import { pathToFileURL } from "node:url";
import { format } from "node:util";
import { directoryBucket, issueToken, readRoom } from "../../../sdk/js/backend/backend.js";
import { connectServer } from "../../../sdk/js/rooms/server/server-client.js";
import * as today from "../../../sdk/js/rooms/server/rooms.js";
import { App, LONG_GRACE, startBinary, until } from "../../../sdk/js/test/node.js";
import { tempDir } from "../../../sdk/js/test/stores.js";

const binary = process.env.TRUNKLINE, { idOf } = await import("../../../sdk/js/test/typed.js"); // that import replaces the variable
const inRelease = (path) => pathToFileURL(resolve(process.argv[2], "sdk/js/rooms", path)).href;
const old = await import(inRelease("server/rooms.js")), { connect } = await import(inRelease("page/client.js"));
const WebSocket = createRequire(inRelease("page/client.js"))("ws"), node = await startBinary(binary, LONG_GRACE);

const FAR = 5_000_000_000_000;
/** A Standard Schema that accepts any input. */
const anything = { "~standard": { version: 1, vendor: "test", validate: (value) => ({ value }) } };

/** Returns the class as a game for the given version of the package has it. */
const bagOf = ({ Room, call }) => class extends Room {
  state = { coins: 0, told: [], rang: 0 };
  view() { return { ...this.state, online: this.online, alarmAt: this.alarmAt }; }
  credit(coins) { return this.state.coins += coins; }
  remind = call(anything, (time) => void (this.alarmAt = time));
  alarm() { this.state.rang++; }
};
const OldBag = bagOf(old);

class Bag extends bagOf(today) {
  word = today.event();
  moved = today.event();
  move = today.call(anything, (to) => (this.moved.send(to), to), { unsaved: true });
  coins = today.call(() => this.state.coins, { unsaved: true });
  buy = today.call(() => this.credit(1), { rateLimit: { calls: 1, per: 3_600_000 } });
  ban = today.call(anything, (user) => today.kick(user, "banned"));
  tell = today.call(anything, ({ text, delay }) => void this.narrate.start(text, { delay }));
  narrate = today.task({
    work: async (text, { attempt, signal }) => {
      for (const word of text.split(" ")) this.word.send(word);
      if (text === "hang" && attempt === 1) await once(signal, "abort");
      return text;
    },
    done: (text) => void this.state.told.push(text),
  });
}

/** An app with one backend at a time, whose clients are the release's. */
class Game {
  log = "";
  #backend;
  #pages = [];

  constructor(t) {
    t.after(async () => {
      await Promise.all(this.#pages.map((page) => page.close()));
      await this.#backend?.close();
    });
    const { secret, id: app } = new App(t, node);
    this.access = { nodes: `http://${node.client}`, app, secret };
    this.store = directoryBucket(tempDir(t));
    this.server = connectServer(this.access);
  }

  async deploy(version) {
    await this.#backend?.close();
    const write = (...parts) => this.log += `${format(...parts)}\n`, log = { info() {}, warn: write, error: write };
    this.#backend = version.serve({ bag: version === old ? OldBag : Bag }, { nodes: node.tunnel, secret: this.access.secret, store: this.store, log });
    await this.#backend.ready;
  }

  async join(user) {
    const { nodes, app, secret } = this.access, bag = (await connect({ nodes, app, token: issueToken(secret, { user }), WebSocket })).bag("1");
    this.#pages.push(bag);
    await bag.joined;
    return bag;
  }

  async stored() {
    const { content, alarm } = await readRoom(this.store, idOf(this.access.secret, "bag:1"));
    return { ...JSON.parse(String(content)), alarm };
  }

  storedWhen(condition) {
    return until(() => this.stored().then((record) => condition(record) && record));
  }
}

describe("the release", { concurrency: true }, () => {
  test("has a client that works with unsaved calls, tasks' events, rate limits and kicks", async (t) => {
    const game = new Game(t), heard = [];
    await game.deploy(today);
    const ann = await game.join("ann"), bob = await game.join("bob");
    for (const name of ["moved", "word"]) bob.on(name, (data) => heard.push(data));

    const steps = Array.from({ length: 300 }, (_, i) => i); // more than the client's window
    assert.deepEqual(await Promise.all([ann.buy(), ann.coins(), ...steps.map((step) => ann.move(step))]), [1, 1, ...steps]);
    await assert.rejects(ann.buy(), { code: "rate-limited" });
    await ann.tell({ text: "once upon a time" });
    await until(() => bob.state.told.length);
    assert.deepEqual([heard, bob.state.told, bob.state.coins], [[...steps, "once", "upon", "a", "time"], ["once upon a time"], 1]);

    await ann.ban("bob");
    assert.equal((await until(() => bob.error)).code, "banned");
    assert.deepEqual([bob.status, ann.state.online, game.log], ["closed", ["ann"], ""]);
  });

  test("has a backend that rejects a server's call, and consumes no key", async (t) => {
    const game = new Game(t), pay = () => game.server.bag("1", { key: "order-1" }).credit(100);
    await game.deploy(old);
    await (await game.join("ann")).remind(FAR);
    await assert.rejects(pay(), { outcome: "failed", message: /a version of @trunkline\/rooms without server calls; upgrade it/ });
    await game.deploy(today);
    assert.deepEqual([await pay(), await pay(), (await game.stored()).state.coins], [100, 100, 100]);
  });

  test("leaves a room with tasks and receipts unchanged, and they continue after the upgrade", async (t) => {
    const game = new Game(t), pay = () => game.server.bag("1", { key: "order-1" }).credit(100);
    await game.deploy(today);
    const ann = await game.join("ann");
    await Promise.all([pay(), ann.remind(FAR), ann.tell({ text: "hang" }), ann.tell({ text: "much later", delay: 86_400_000 })]);
    await ann.close();
    const before = await game.storedWhen(({ online }) => !online.length);

    await game.deploy(old);
    await until(() => game.log.includes("a later version of @trunkline/rooms has saved the room"));
    assert.deepEqual({ ...await game.stored(), alarm: undefined }, { ...before, alarm: undefined });

    await game.deploy(today); // nobody visits the room
    const after = await game.storedWhen(({ tasks }) => tasks.length < 2);
    assert.deepEqual([after.state.told, after.tasks, after.alarmAt], [["hang"], before.tasks.slice(1), FAR]);
    assert.deepEqual([await pay(), (await game.stored()).state], [100, { coins: 100, told: ["hang"], rang: 0 }]);
  });

  test("loads a room whose tasks have ended, with its alarm", async (t) => {
    const game = new Game(t);
    await game.deploy(today);
    const ann = await game.join("ann");
    await Promise.all([ann.remind(FAR), ann.tell({ text: "now" }), ann.tell({ text: "soon", delay: 200 })]);
    await until(() => ann.state.told.length === 2);

    await game.deploy(old);
    const bob = await game.join("bob");
    assert.deepEqual([bob.state.told, bob.state.alarmAt, bob.state.rang, game.log], [["now", "soon"], FAR, 0, ""]);
  });
});
