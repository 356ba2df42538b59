import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { CloseError } from "../../backend/backend.js";
import { startApp } from "../../backend/testing.js";
import { BINARY } from "../node.js";

process.env.TRUNKLINE = BINARY;

const OPTIONS = { timeout: 30_000 };

/** Each room lists what has reached it. A post "TARGET>REST" is passed on. */
const mailbox = {
  load: (room) => room.data = JSON.parse(room.saved ?? "[]"),
  save: (room) => JSON.stringify(room.data),
  post(room, data, { from }) {
    const [first, ...rest] = String(data).split(">");
    if (rest.length) return room.post(first, rest.join(">"));
    if (first === "refuse") throw new CloseError(4600, "No thanks");
    room.data.push(`${from} ${first}`);
  },
  postFailed: (room, { target, data, reason, detail }) => room.data.push(`${target} ${data} ${reason}: ${detail}`),
};
const handlers = { kinds: { box: mailbox } };
const read = (app, name) => app.do(name, (room) => room.data);

describe("posts in the test kit", { concurrency: 4 }, () => {
  test("awaitPosts follows a chain of posts, even with saveEvery", async (t) => {
    const app = await startApp(t, handlers, { ...OPTIONS, saveEvery: 600_000 });
    await app.awaitPosts();
    await app.do("box:a", (room) => void room.do(() => room.post("box:b", "box:c>box:a>hi")));
    await app.awaitPosts();
    assert.deepEqual(await read(app, "box:a"), ["box:c hi"]);
  });

  test("posts arrive once and in order through crashes, by name and by ID", async (t) => {
    const app = await startApp(t, handlers, OPTIONS), id = await app.do("box:b", (room) => room.id), expected = [];
    for (let round = 0; round < 2; round++) {
      await app.do("box:a", (room) => {
        for (let i = 0; i < 300; i++) room.post(i % 2 ? id : "box:b", expected.push(`box:a ${expected.length + 1}`).toString());
        room.post("box:c", Buffer.alloc(32 << 10, "x"));
      });
      await app.crash();
    }
    await app.awaitPosts();
    assert.deepEqual(await read(app, "box:b"), expected);
    assert.deepEqual((await read(app, "box:c")).map((line) => line.length), [6 + (32 << 10), 6 + (32 << 10)]);
  });

  for (const leave of ["release", "delete"]) {
    test(`a post outlives its room's ${leave}, and a crash after that`, async (t) => {
      let isOpen = false;
      const post = (...args) => isOpen ? mailbox.post(...args) : Promise.reject(new CloseError(4100));
      const app = await startApp(t, { kinds: { box: { ...mailbox, post } } }, OPTIONS);
      await app.do("box:a", (room) => {
        room[leave]();
        room.post("box:b", "bye");
      });
      await app.crash();
      isOpen = true;
      await app.awaitPosts();
      await app.do("box:a", (room) => room.post("box:b", "again"));
      await app.awaitPosts();
      assert.deepEqual(await read(app, "box:b"), ["box:a bye", "box:a again"]);
    });
  }

  test("the sender learns once of a refused post, and one that throws is retried in its place", async (t) => {
    let hasThrown = false;
    function post(room, data, info) {
      mailbox.post(room, data, info);
      if (String(data) !== "throw" || hasThrown) return;
      hasThrown = true;
      throw new Error("a bug");
    }
    const app = await startApp(t, { kinds: { box: { ...mailbox, post } } }, { ...OPTIONS, allowFailures: true });
    await app.do("box:a", (room) => ["1", "refuse", "2", "throw", "3"].forEach((data) => room.post("box:b", data)));
    await app.awaitPosts();
    assert.deepEqual(await read(app, "box:b"), ["box:a 1", "box:a 2", "box:a throw", "box:a 3"]);
    assert.deepEqual(await read(app, "box:a"), ["box:b refuse refused: No thanks"]);
    assert.deepEqual(app.failures.map(({ handler }) => handler), ["post"]);
  });

  test("the methods post and postFailed of a class are handlers", async (t) => {
    class Forum {
      load(room) {
        mailbox.load(room);
      }
      save(room) {
        return mailbox.save(room);
      }
      post(room, data, info) {
        mailbox.post(room, data, info);
      }
      postFailed(room, failure) {
        mailbox.postFailed(room, failure);
      }
    }
    const app = await startApp(t, new Forum(), OPTIONS);
    await app.do("a", (room) => ["hi", "refuse"].forEach((data) => room.post("b", data)));
    await app.awaitPosts();
    assert.deepEqual(await read(app, "b"), ["a hi"]);
    assert.deepEqual(await read(app, "a"), ["b refuse refused: No thanks"]);
  });
});
