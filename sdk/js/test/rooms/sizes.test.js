import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { Room, call, event, task } from "../../rooms/server/rooms.js";
import { start } from "../typed.js";

test("a function whose events exceed the message limit fails, and changes nothing", async (t) => {
  class Chat extends Room {
    state = { log: [] };
    said = event();
    view() {
      return this.state.log;
    }
    say = call(z.any(), (parts) => {
      this.state.log.push("said");
      for (const [size, user] of parts) user ? this.said.sendTo(user, "x".repeat(size)) : this.said.send("x".repeat(size));
    });
    type = call(() => this.said.send("x".repeat(5000)), { unsaved: true });
    stream = task({ work: () => this.said.send("x".repeat(5000)), failed: ({ message }) => void this.state.log.push(message), attempts: 1 });
  }
  const game = await start(t, { chat: Chat }, { maxMessage: 4096, allowFailures: true }), ann = game.as("ann").chat(), sizes = [];
  ann.on("said", (text) => sizes.push(text.length));
  for (const parts of [[[5000]], [[5000, "ann"]], [[3000], [3000, "ann"]]]) await assert.rejects(ann.say(parts), { outcome: "failed" });
  await assert.rejects(ann.type(), { outcome: "failed" });
  await ann.say([[3000, "ann"], [3000, "bob"]]);
  assert.deepEqual([ann.state, sizes], [["said"], [3000]]);

  await game.do("chat", "", (room) => room.stream.start());
  await game.awaitTasks();
  assert.match(ann.state[1], /exceed the backend's maxMessage of 4096 bytes/);
});

test("a state over the size limit is not saved again, and the room continues without it", async (t) => {
  class Bag extends Room {
    state = { text: "" };
    write = call(z.number(), (size) => {
      const before = this.state.text.length;
      this.state.text = "x".repeat(size);
      return before;
    });
  }
  const warnings = [], log = { info() {}, error() {}, warn: (line) => warnings.push(line) };
  const game = await start(t, { bag: Bag }, { allowFailures: true, log }), ann = game.as("ann").bag();
  await ann.write(1);
  await assert.rejects(ann.write(65 << 20), { outcome: "unknown" });
  assert.equal(await ann.write(2), 1);
  assert.deepEqual([...new Set(warnings.filter((line) => /64 MiB/.test(line)).map((line) => line.split(" ")[1]))], ["releasing"]);
});
