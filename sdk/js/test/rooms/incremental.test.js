// Typed rooms with `static incremental = true`. slow/typed-crash.test.js adds kills at random commits.

import assert from "node:assert/strict";
import { test } from "node:test";
import { z } from "zod";
import { readRoom } from "../../backend/backend.js";
import { recordName, recordNumbers } from "../../backend/store/store.js";
import { memoryBucket } from "../../backend/testing/backend.js";
import { IncrementalJSON } from "../../rooms/server/storage/incremental-json.js";
import { Room, call, refuse, task } from "../../rooms/server/rooms.js";
import { until } from "../node.js";
import { isDelta } from "../stores.js";
import { idOf, start } from "../typed.js";

const HOUR = 3_600_000;
const manyNotes = (count) => Object.fromEntries(Array.from({ length: count }, (_, i) => [`n${i}`, { text: `é${i}`.padEnd(100, ".") }]));

class Plain extends Room {
  state = { notes: manyNotes(200), log: [] };
  view() {
    return { log: this.state.log };
  }
  add = call(z.string(), (text) => this.state.log.push(text));
  fail = call(z.string(), (how) => {
    this.state.log.push("lost");
    delete this.state.notes.n5;
    if (how === "throw") throw new Error("a bug");
    return refuse("no");
  });
  plan = call(z.any(), ({ text, ...how }) => void this.job.start(text, how));
  stop = call(z.string(), (key) => this.job.cancel(key));
  job = task({
    work(text, { attempt }) {
      if (text === "flaky" && attempt === 1) throw new Error("an outage");
      return text;
    },
    done: (text) => void this.state.log.push(text),
  });
  remove = call(() => this.delete());
  large(text) {
    this.state.log.push(text);
    return text.padEnd(30_000, ".");
  }
}

class Board extends Plain {
  static incremental = true;
}

/** Starts a game whose room "board:a" has a delta as its newest state. It compares every save with that of a room without the option. */
async function startBoard(t, options) {
  const { encode } = IncrementalJSON.prototype, wrong = [];
  let saved;
  t.mock.method(IncrementalJSON.prototype, "encode", function (value) {
    const content = encode.call(this, value);
    saved = JSON.stringify(value);
    if (String(content.toBuffer?.() ?? content) !== saved) wrong.push(saved.slice(-300));
    return content;
  });

  const store = memoryBucket(), game = await start(t, { board: Board }, { ...options, store }), id = idOf(game.app.access.secret, "board:a");
  const room = {
    game, ann: game.as("ann").board("a"),
    async records() {
      const numbers = recordNumbers(await store.list(`room-${id}`));
      return Promise.all(numbers.map((number) => store.read(`room-${id}`, recordName(number))));
    },
    endsWithDelta: async () => isDelta((await room.records()).at(-1)),
    /** Commits until the newest state is a delta. */
    async makeDelta() {
      for (let i = 0; i < 3; i++) {
        await game.do("board", "a", ({ state }) => void (state.notes.n0.text += "!"));
        if (await room.endsWithDelta()) return;
      }
      assert.fail("the room commits no delta");
    },
    async checkBytes() {
      assert.deepEqual(wrong, []);
      await until(async () => String((await readRoom(store, id)).content) === saved);
    },
    stateText: () => game.do("board", "a", ({ state }) => JSON.stringify(state)),
  };
  await room.ann.joined;
  await room.makeDelta();
  return room;
}

test("a state is identical after a crash, including the order of its keys", async (t) => {
  const { game, makeDelta, checkBytes, stateText } = await startBoard(t), expected = { notes: manyNotes(200), log: [] };
  const changes = [
    ({ notes }) => void (delete notes.n1, notes.n1 = { text: "now last" }),
    ({ notes }) => void Object.assign(notes, { b: 1, 10: "🎲", a: "\ud800\"\n", 2: null }),
    ({ notes, log }) => void (delete notes[2], notes.n7 = { z: -1e21, ...notes.n7 }, log.unshift("first")),
  ];
  for (const change of changes) {
    change(expected);
    await makeDelta();
    await game.do("board", "a", ({ state }) => change(state));
    await makeDelta();
    await checkBytes();
    const before = await stateText();
    assert.equal(before.replaceAll("!", ""), JSON.stringify(expected));
    await game.crash();
    assert.equal(await stateText(), before);
  }
});

test("a call that throws or refuses leaves nothing in a delta", async (t) => {
  const { game, ann, makeDelta, checkBytes } = await startBoard(t, { allowFailures: true });
  await assert.rejects(ann.fail("throw"), { outcome: "failed" });
  await assert.rejects(ann.fail("refuse"), { code: "no" });
  await ann.add("kept");
  await makeDelta();
  await checkBytes();
  await game.crash();
  const { log, notes } = JSON.parse(await game.do("board", "a", ({ state }) => JSON.stringify(state)));
  assert.deepEqual([log, Object.keys(notes)], [["kept"], Object.keys(manyNotes(200))]);
});

test("tasks and replies are stored as without the option", async (t) => {
  const { game, ann, makeDelta, checkBytes } = await startBoard(t), bob = game.as("bob").board("a");
  for (const key of ["a", "b", "c"]) await ann.plan({ text: key, key, delay: HOUR });
  await Promise.all([ann.plan({ text: "flaky" }), bob.add("bob"), bob.stop("b")]);
  await game.awaitTasks();
  await bob.close();
  await makeDelta();
  await checkBytes();

  await game.crash();
  assert.deepEqual((await game.tasks("board", "a")).map(({ key }) => key), ["a", "c"]);
  await game.advance(HOUR);
  await checkBytes();
  assert.deepEqual((await game.stored("board:a")).state.log.sort(), ["a", "bob", "c", "flaky"]);
});

test("receipts are stored as without the option, also when old results are evicted", async (t) => {
  const { game, makeDelta, checkBytes } = await startBoard(t), pay = (key) => game.server.board("a", { key }).large(key);
  const keys = [..."abcdefgh"], withResult = async () => (await game.stored("board:a")).serverCalls.keys.map(([, { value }]) => value?.[0] ?? "-").join("");
  for (const key of keys) {
    await pay(key);
    await checkBytes();
  }
  assert.equal(await withResult(), "----efgh");
  await Promise.all(keys.map(() => game.server.board("a").large("no key")));
  await pay("i");
  await makeDelta();
  await checkBytes();

  await game.crash();
  await assert.rejects(pay("a"), { name: "AlreadyAppliedError" });
  assert.equal(await pay("i"), "i".padEnd(30_000, "."));
  assert.equal((await game.stored("board:a")).state.log.length, 17);
});

class Migrated extends Board {
  version = 2;
  migrate({ notes, log }) {
    return { log: [...log, `${Object.keys(notes).length} notes`], notes };
  }
}

test("a migration gets the whole state, and deltas follow it", async (t) => {
  const { game, ann, makeDelta, checkBytes } = await startBoard(t);
  await ann.add("old");
  await makeDelta();
  for (let i = 0; i < 2; i++) {
    await game.crash({ board: Migrated });
    await makeDelta();
    await checkBytes();
    const { version, state } = await game.stored("board:a");
    assert.deepEqual([version, Object.keys(state), state.log], [2, ["log", "notes"], ["old", "200 notes"]]);
  }
});

test("a dry run gets the whole state of a delta, and writes nothing", async (t) => {
  const { game, ann, records, makeDelta } = await startBoard(t), seen = [];
  await ann.add("old");
  await ann.close();
  await makeDelta();
  await game.app.do("board:a", (room) => room.release());
  await game.crash({ board: class extends Migrated {
    view() {
      seen.push(...this.state.log);
      throw new Error("a bug");
    }
  } });
  const before = await records();
  assert.ok(isDelta(before.at(-1)));
  assert.deepEqual([await game.dryRun("board", "a"), seen], [["board.view"], ["old", "200 notes"]]);
  assert.deepEqual(await records(), before);
});

test("without the option, a room's next commit has the old format", async (t) => {
  const { game, ann, records, stateText } = await startBoard(t), before = await stateText();
  await game.crash({ board: Plain });
  assert.equal(await stateText(), before);
  for (const text of ["a", "b", "c"]) {
    await ann.add(text);
    assert.match((await records()).at(-1).toString("latin1"), /^TRS[12].*"n199"/s);
  }
});

test("a deleted room leaves no base, and starts empty", async (t) => {
  const { game, ann, records, makeDelta } = await startBoard(t);
  await ann.add("old");
  await makeDelta();
  await ann.remove();
  await ann.close();
  await until(async () => (await records()).length === 1);
  assert.equal(await game.stored("board:a"), undefined);
  assert.deepEqual(await game.as("bob").board("a").joined, { log: [] });
});

test("only a large room without the option logs a hint, and only once", async (t) => {
  const lines = [], log = { info() {}, warn: (line) => lines.push(line), error: (line) => lines.push(line) };
  const enlarged = (Class) => class extends Class { state = { notes: manyNotes(1000), log: [] }; };
  const game = await start(t, { small: Plain, large: enlarged(Plain), incremental: enlarged(Board) }, { log });
  for (const kind of ["small", "large", "incremental"]) {
    for (const id of ["a", "a", "b"]) await game.as("ann")[kind](id).add("text");
  }
  assert.equal(lines.length, 1, lines.join("\n"));
  assert.match(lines[0], /room "large:a" writes over 1\d\d KiB; add `static incremental = true`/);
});

test("the test kit sees the posts in deltas", async (t) => {
  class Board extends Plain {
    static incremental = true;
    tell = call(z.string(), (text) => void this.post(Plain, "other").large(text));
  }
  const game = await start(t, { board: Board, plain: Plain }), board = game.as("ann").board();
  for (const text of ["a", "b", "c"]) await board.tell(text);
  await game.crash();
  await game.awaitPosts();
  assert.deepEqual(game.posts.map(({ args }) => args[0]), ["a", "b", "c"]);
  assert.deepEqual((await game.stored("plain:other")).state.log, ["a", "b", "c"]);
});
