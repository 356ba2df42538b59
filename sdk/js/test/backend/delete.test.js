import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { CloseError } from "../../backend/checks.js";
import { FencedError, directoryBucket, openStore } from "../../backend/backend.js";
import { ACK, CLOSE, RESUMED, ROOM_RELEASE } from "../../codec.js";
import { START, World } from "../alarms.js";
import { ANONYMOUS } from "../http.js";
import { memoryBucket, until } from "../node.js";
import { open, startRouter } from "../router.js";
import { hooked, ropes, unpadded } from "../stores.js";

const named = (text) => ({ content: Buffer.from(text), name: "match" });
const closeCode = ({ frames }) => frames.find(({ type, channel }) => type === CLOSE && channel === 1)?.code;

test("a deleted room leaves only a tombstone, and starts empty", async (t) => {
  const root = mkdtempSync(join(tmpdir(), "trunkline-delete-")), bucket = directoryBucket(root), folder = join(root, "room-5");
  t.after(() => rmSync(root, { recursive: true }));
  for (const epoch of [2n, 3n]) {
    const { writer, state } = await openStore(bucket, "5", epoch);
    assert.deepEqual(state, {});
    for (const text of ["a", "b"]) await writer.commit(named(text));
    writeFileSync(join(folder, "tmp-crashed"), "a");
    await writer.delete();
    await assert.rejects(writer.commit(named("c")), /was deleted/);
    assert.equal(readdirSync(folder).length, 1);
    await assert.rejects(openStore(bucket, "5", epoch - 1n), FencedError);
  }
});

/** Pauses a deletion before one of its calls while a successor commits. It reports whether the deletion had that many calls. */
async function stopDeletion(t, stopAt, commits, newEncoder) {
  const bucket = memoryBucket();
  let left = Infinity, resume, onStop;
  const stopping = hooked(bucket, () => left-- === 0 && new Promise((resolve) => onStop(resume = resolve)));
  async function commit(writer, last) {
    const encode = newEncoder();
    for (const text of [..."a".repeat(commits - 1), last]) await writer.commit({ content: encode(text), name: "match" });
  }
  const { writer } = await openStore(stopping, "5", 1n), stopped = new Promise((resolve) => onStop = resolve);
  await commit(writer, "b");
  left = stopAt;
  const deletion = writer.delete().catch((error) => assert.ok(error instanceof FencedError, error));
  await Promise.race([stopped, deletion]);
  left = Infinity;
  const { writer: successor, state } = await openStore(bucket, "5", 2n);
  assert.ok(state.content ? `${unpadded(state.content)} ${state.name}` === "b match" : !state.name, `step ${stopAt}`);
  await commit(successor, "c");
  resume?.();
  await deletion;
  t.mock.timers.runAll(); // deletes the replaced bases
  const { content, name } = (await openStore(bucket, "5", 3n)).state;
  assert.equal(`${unpadded(content)} ${name}`, "c match", `step ${stopAt}`);
  return Boolean(resume);
}

test("a deletion that stops at any step leaves the whole room or none, and spares its successor", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  for (let stopAt = 0; await stopDeletion(t, stopAt, 2, () => Buffer.from);) stopAt++;
  for (let commits = 1; commits < 12; commits++) { // covers each phase of two compactions
    for (let stopAt = 0; await stopDeletion(t, stopAt, commits, ropes);) stopAt++;
  }
});

test("a request that awaits its room's deletion is answered after the deletion", async (t) => {
  const world = new World(t), calls = [], backend = world.backend({ leave: assert.fail, release: () => calls.push("release") });
  await backend.join();
  await backend.message((room) => room.setAlarm(START + 5000));
  world.take();
  const { create } = world.bucket;
  let resume;
  world.bucket.create = (...args) => new Promise((resolve) => resume = resolve).then(() => create(...args));
  const response = await backend.request(async (room) => (await room.delete(), calls.push("returned"), room.data++));
  assert.deepEqual([calls, response.now.status, closeCode(backend)], [["returned"], undefined, undefined]);
  world.bucket.create = create;
  resume();
  await world.pass(6000);
  assert.deepEqual([response.now.body, closeCode(backend), world.take()], ["done", 4000, ["delete", "rest none", "release"]]);
  await backend.router.evictAll();
  assert.deepEqual([calls, world.files.size, world.log], [["returned", "release"], 1, ""]);

  const stranger = world.backend({ request: () => new Response(null, { status: 403 }) });
  stranger.send("POST", "/", { flags: ANONYMOUS, frame: { epoch: 2n } });
  await world.pass(2000);
  assert.deepEqual(world.take(), ["release"]);
});

test("a room can be deleted in join, message, alarm or a timer, and without a store", async (t) => {
  const world = new World(t), remove = (room) => room.delete();
  for (const [handlers, act, store] of [
    [{ join: remove }, () => {}],
    [{}, (backend) => backend.message(remove)],
    [{ alarm: remove }, (backend) => backend.message((room) => room.setAlarm(Date.now()))],
    [{}, (_, room) => remove(room)],
    [{}, (backend) => backend.message(remove), null],
  ]) {
    const backend = world.backend(handlers, {}, store);
    await act(backend, await backend.join());
    await world.pass(1);
    const events = world.take().filter((event) => /delete|release/.test(event));
    assert.deepEqual([events, closeCode(backend), world.log], [store === null ? ["release"] : ["delete", "release"], 4000, ""]);
  }
});

test("the successor of a deleted room passes on the clients that it has not admitted", async () => {
  for (const store of [undefined, memoryBucket(new Map())]) {
    const { frames, receive } = startRouter({ load() {}, join: (room) => room.delete(), save: () => "" }, store);
    receive(...[1, 2].map((channel) => ({ ...open, flags: RESUMED, channel, client: Buffer.alloc(16, channel) })));
    await until(() => frames.some(({ type }) => type === ROOM_RELEASE));
    assert.deepEqual(frames.filter(({ type }) => type === CLOSE).map(({ channel, code }) => [channel, code]), [[1, 4000]]);
  }
});

test("a room stays whole if its handler throws after the deletion, or deletes it in load", async (t) => {
  const world = new World(t), backend = world.backend();
  await backend.join();
  await backend.message((room) => (room.delete(), assert.fail()));
  assert.deepEqual([world.take(), closeCode(backend), backend.frames.some(({ type }) => type === ACK)], [["commit 0", "commit 0", "release"], undefined, false]);
  await world.backend({ load: (room) => room.delete() }).request(() => {});
  assert.match(world.log, /delete room: the room is still loading/);
  assert.deepEqual(world.take(), []);
});

test("a deletion is committed even if its handler outlasts the room, and throws after the last commit", async (t) => {
  const world = new World(t), backend = world.backend();
  await backend.join();
  world.take();
  await backend.message((room) => {
    backend.router.rooms.get(2n).evict();
    room.delete();
  });
  await world.pass(1);
  assert.deepEqual([world.take(), world.log], [["delete"], ""]);

  const next = world.backend({ release: (room) => room.delete() });
  await next.request(() => {});
  await next.router.evictAll();
  assert.match(world.log, /exception in release .*delete room: the room has left this backend/);
  assert.ok(!world.take().includes("delete"));
});

test("a rejected client whose retry arrives during the deletion goes to the successor", async (t) => {
  const world = new World(t);
  await world.backend().request((room) => room.release());
  const { frames, receive, router } = world.backend({ join() { throw new CloseError(4100); } });
  receive(open);
  await until(() => frames.some(({ type }) => type === CLOSE));
  receive({ type: CLOSE, code: 4100 });
  await router.rooms.get(2n).idle();
  router.rooms.get(2n).api.delete();
  receive({ ...open, flags: RESUMED, channel: 2 });
  await until(() => frames.some(({ type, code }) => type === ROOM_RELEASE || code === 4000));
  assert.deepEqual(frames.filter(({ type }) => type === CLOSE).map(({ code }) => code), [4100]);
});
