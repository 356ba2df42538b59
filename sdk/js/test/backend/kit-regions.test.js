import assert from "node:assert/strict";
import { test } from "node:test";
import { startApp } from "../../backend/testing.js";
import { BINARY } from "../node.js";

process.env.TRUNKLINE = BINARY;

const OPTIONS = { timeout: 30_000 };

/** Tells each player their region, and posts each message to the room "match" in that region. */
const handlers = {
  save: () => "",
  join: (room, session) => session.send(`join ${session.info.region}`),
  reconnect: (room, session) => session.send(`reconnect ${session.info.region}`),
  message: (room, session, message) => room.post("match", message, { region: session.info.region }),
  request: (room, request, caller) => new Response(caller.info.region),
  post() {},
};

test("a session and a request have the region of the client's node", async (t) => {
  const app = await startApp(t, handlers, OPTIONS), ann = await app.join("lobby", "ann");
  assert.equal(await ann.next(), "join local");
  assert.equal(await (await app.request("lobby", "", { user: "ann" })).text(), "local");
});

test("each player keeps its region through a reconnect and a crash", async (t) => {
  const app = await startApp(t, handlers, OPTIONS);
  for (const region of ["syd", "fra", ""]) {
    const ann = await app.join("lobby", "ann", { region });
    assert.equal(await ann.next(), `join ${region}`);
    await ann.drop();
    await ann.reconnect();
    assert.equal(await ann.next(), `reconnect ${region}`);
    await app.crash();
    assert.equal(await ann.next(), `join ${region}`);
  }
  await assert.rejects(app.join("lobby", "bob", { region: 7 }), /region must be a string/);
  await assert.rejects(app.join("lobby", "bob", { regoin: "syd" }), /unknown option regoin/);
});

test("the kit lists each committed post once, with its region", async (t) => {
  const app = await startApp(t, handlers, OPTIONS);
  await (await app.join("lobby", "ann", { region: "syd" })).send("a");
  await app.crash();
  await app.do("lobby", (room) => room.post("top", "b"));
  await app.awaitPosts();
  assert.deepEqual(app.posts, [{ target: "match", data: Buffer.from("a"), region: "syd" }, { target: "top", data: Buffer.from("b"), region: "" }]);
});

test("a program may keep its own `region` on a session, and post with a null region", async (t) => {
  const join = (room, session) => {
    session.region = "forest";
    room.post("match", "a", { region: null });
    session.send(`${session.region} ${session.info.region}`);
  };
  const app = await startApp(t, { ...handlers, join: (room, session) => room.name === "lobby" && join(room, session) }, OPTIONS);
  assert.equal(await (await app.join("lobby", "ann", { region: "syd" })).next(), "forest syd");
  await app.awaitPosts();
  assert.deepEqual(app.posts.map(({ region }) => region), [""]);
});
