import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { ROOM_STORE } from "../../backend/tunnel/bodies.js";
import { DEGRADED, FAILED } from "../../backend/commit/monitor.js";
import { checkStore } from "../../backend/store/store.js";
import { DATA, ROOM_ACCEPT, ROOM_REFUSE, ROOM_RELEASE } from "../../codec.js";
import { until } from "../clock.js";
import { memoryBucket } from "../node.js";
import { open, startRouter } from "../router.js";

const message = { type: DATA, seq: 1, payload: Buffer.of(1) };
const fail = () => Promise.reject(new Error("injected")), hang = () => new Promise(() => {});

/** Starts a router whose bucket first awaits `state.fault(operation, folder)`. */
async function start(t) {
  const files = new Map(), state = { fault() {} }, stop = new AbortController();
  const bucket = Object.fromEntries(Object.entries(memoryBucket(files)).map(([name, call]) => [name, async (...args) => {
    await state.fault(name, args[0]);
    return call(...args);
  }]));
  const handlers = { load: (room) => room.data = "", message: (room) => room.data += "x", save: (room) => room.data };
  const { router, frames, receive } = startRouter(handlers, bucket), { store } = router;
  void store.run(await checkStore(store), stop.signal);
  t.after(() => {
    stop.abort();
    router.rooms.forEach((room) => room.evict());
  });
  return { store, receive, files, state, sent: (type) => frames.find((frame) => frame.type === type) };
}

describe("a write probe", () => {
  const probe = Buffer.from("fffffffffffffffe0000000000000001", "hex");

  test("is answered with the epoch 1, and leaves no file", async (t) => {
    const { store, files, state } = await start(t), before = structuredClone(files);
    let creates = 0;
    state.fault = (operation) => operation === "create" && creates++;
    assert.deepEqual(await Promise.all([1, 2, 3].map(() => store.findRooms(probe))), [probe, probe, undefined]);
    assert.equal(creates, 4);
    assert.deepEqual(structuredClone(files), before);
  });

  test("is answered at the node's retry while an earlier one hangs on a dead connection", async (t) => {
    const { store, state } = await start(t), startedAt = performance.now();
    let calls = 0;
    state.fault = (operation) => operation === "create" && calls++ === 0 && hang();
    void store.findRooms(probe);
    await until(() => performance.now() - startedAt > 2000);
    assert.equal(store.health, 0);
    assert.deepEqual(await store.findRooms(probe), probe);
  });

  for (const failing of ["read", "create", "delete"]) {
    test(`gets no answer while each ${failing} fails`, async (t) => {
      const { store, files, state } = await start(t), before = structuredClone(files);
      const startedAt = performance.now();
      await until(() => performance.now() - startedAt > 1000); // a recent success would excuse the failed check
      state.fault = (operation) => operation === failing && fail();
      assert.equal(await store.findRooms(probe), undefined);
      await until(() => store.health === FAILED);
      state.fault = () => {};
      await until(() => !store.health);
      assert.deepEqual(await store.findRooms(probe), probe);
      assert.deepEqual(structuredClone(files), before);
    });
  }
});

describe("the store's health", () => {
  for (const [name, fault] of Object.entries({
    "all calls fail": fail,
    "all calls hang": hang,
    "writes fail": (operation) => operation === "create" && fail(),
    "writes hang": (operation) => operation === "create" && hang(),
  })) {
    test(`if ${name}, the backend gives up its room, and recovers without rooms`, async (t) => {
      const { store, receive, state, sent } = await start(t);
      receive(open);
      await until(() => sent(ROOM_ACCEPT));
      state.fault = fault;
      receive(message);
      await until(() => store.health === DEGRADED);
      await until(() => store.health === FAILED);
      receive({ type: ROOM_STORE });
      assert(sent(ROOM_RELEASE));
      state.fault = () => {};
      await until(() => store.health === DEGRADED);
      await until(() => !store.health);
    });
  }

  test("a room whose folder alone fails asks for another backend, which stays healthy", async (t) => {
    const { store, receive, state, sent } = await start(t);
    receive(open);
    await until(() => sent(ROOM_ACCEPT));
    state.fault = (_, folder) => folder !== "store" && fail();
    receive(message);
    await until(() => sent(ROOM_STORE));
    assert.equal(store.health, 0);
  });

  test("a room stays while another gets through after rejections", async (t) => {
    const { receive, state, sent } = await start(t), other = { room: 99n };
    let rejections = 0, turns = 0, seq = 0;
    receive(open);
    await until(() => sent(ROOM_ACCEPT));
    receive({ ...open, ...other, channel: 99 });
    state.fault = (operation, folder) => {
      if (operation !== "create" || folder === "store") return undefined;
      if (folder === `room-${other.room.toString(36)}`) return ++turns === 3 && fail();
      rejections++;
      receive({ ...message, ...other, channel: 99, seq: ++seq });
      return fail();
    };
    receive(message);
    await until(() => rejections > 4);
    assert.equal(sent(ROOM_STORE), undefined);
  });

  test("a probe finds that writes fail, and a node's question shows that reads do", async (t) => {
    const { store, state } = await start(t), question = Buffer.alloc(16, 0xff), startedAt = performance.now();
    await until(() => performance.now() - startedAt > 1000); // a recent success would excuse the failed check
    assert(await store.findRooms(question));
    state.fault = (operation) => operation === "create" && fail();
    await store.findRooms(Buffer.from("fffffffffffffffe0000000000000001", "hex"));
    await until(() => store.health === DEGRADED);
    state.fault = fail;
    assert.equal(await store.findRooms(question), undefined);
  });

  test("the empty directory below a lost mount loads no room", async (t) => {
    const { receive, files, sent } = await start(t);
    files.clear();
    receive(open);
    await until(() => sent(ROOM_REFUSE) ?? sent(ROOM_ACCEPT));
    assert.equal(sent(ROOM_REFUSE)?.code, 1011);
  });
});
