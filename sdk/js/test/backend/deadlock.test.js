import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { memoryBucket } from "../../backend/testing/backend.js";
import { App, LONG_GRACE, startNode, until } from "../node.js";

const node = await startNode(LONG_GRACE);

/** Sends two messages to a room with this handler, and returns the replies. An exception's message counts as one. */
async function repliesOf(t, message) {
  const app = new App(t, node);
  function error(_, { message: text }, { session }) {
    session.send(text);
    return "continue";
  }
  app.serve({ message, error, save: () => "" }, { store: memoryBucket() });
  const client = app.connect("lobby");
  client.send("1");
  client.send("2");
  await until(() => client.received.length === 2);
  return client.received;
}

describe("room.committed in a handler", { concurrency: true }, () => {
  const deadlocks = {
    "awaits it": async (room) => void await room.committed(),
    "returns it": (room) => room.committed().then(() => {}),
    async "awaits it later"(room) {
      const committed = room.committed();
      await sleep(250);
      await Promise.all([committed, sleep(1)]);
    },
  };
  for (const [name, message] of Object.entries(deadlocks)) {
    test(`rejects each time if the handler ${name}`, async (t) => {
      for (const reply of await repliesOf(t, message)) assert.match(reply, /call room.committed\(\).then/);
    });
  }

  test("resolves for a helper that a slow handler does not await", async (t) => {
    async function confirm(room, session) {
      session.send(`stored ${await room.committed()}`);
    }
    const replies = await repliesOf(t, async (room, session) => {
      void confirm(room, session);
      await sleep(350);
    });
    assert.deepEqual(replies, ["stored true", "stored true"]);
  });
});
