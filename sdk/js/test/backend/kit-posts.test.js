import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { CloseError } from "../../backend/backend.js";
import { startApp } from "../../backend/testing.js";
import { BINARY, until } from "../node.js";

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
    if (first === "throw") throw new Error("a bug");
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

  test("the sender learns once of each post that has failed, and the others arrive", async (t) => {
    const app = await startApp(t, handlers, { ...OPTIONS, allowFailures: true });
    await app.do("box:a", (room) => ["1", "refuse", "2", "throw", "3"].forEach((data) => room.post("box:b", data)));
    await app.awaitPosts();
    assert.deepEqual(await read(app, "box:b"), ["box:a 1", "box:a 2", "box:a 3"]);
    const [refused, failed, ...others] = await read(app, "box:a");
    assert.equal(refused, "box:b refuse refused: No thanks");
    assert.match(failed, /^box:b throw failed: /);
    assert.deepEqual([others, app.failures.map(({ handler }) => handler)], [[], ["post"]]);
  });

  test("a method of an older class is no handler for posts", async (t) => {
    class Forum {
      save() {
        return "";
      }
      post() {
        assert.fail("the method was called");
      }
    }
    const warnings = [], log = { info() {}, error() {}, warn: (line) => warnings.push(line) };
    const app = await startApp(t, new Forum(), { ...OPTIONS, log });
    await app.do("a", (room) => room.post("b", "hi"));
    await until(() => warnings.some((line) => line.includes('room b cannot take the posts of "a": the room has no handler post')));
  });
});
