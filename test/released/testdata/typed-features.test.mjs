// Mixes a release that lacks tasks, server calls, unsaved calls and moderation with today's @trunkline/rooms.
//
//   TRUNKLINE=BINARY node typed-features.test.mjs CHECKOUT

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { until } from "../../../sdk/js/test/node.js";
import { FAR, Game, old, today } from "./typed-game.mjs";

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
