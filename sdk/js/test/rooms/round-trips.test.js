// What a player waits for while a distant PostgreSQL opens, loads or moves a typed room, in fake time. Besides these waits, the cluster
// takes one Raft commit to place each room.

import assert from "node:assert/strict";
import { test } from "node:test";
import { PIN } from "../../backend/room/reminder.js";
import { memoryBucket } from "../../backend/testing/backend.js";
import { ALARM, ROOM_STORE } from "../../backend/tunnel/bodies.js";
import { DATA, ROOM_RELEASE } from "../../codec.js";
import { Link } from "../../rooms/page/link.js";
import { RealtimeRoom, Room, call, handlersOf, seats } from "../../rooms/server/rooms.js";
import { until } from "../clock.js";
import { open, startRouter } from "../router.js";
import { delay, distantPostgres, hooked } from "../stores.js";

const TRIP_MS = 280, RAFT_MS = 370;

class Counter extends Room {
  state = { count: 0 };
  view() { return this.state.count; }
  add = call(() => ++this.state.count);
}

class Arena extends RealtimeRoom {
  seats = seats(8);
  state = { count: 0 };
  view() { return this.state.count; }
  add = call(() => ++this.state.count);
  join() { this.alarmAt = Date.now() + 600_000; }
  alarm() {}
}

/** One client, and the backends that have its room one after another. */
class Visit {
  link = new Link(() => ({ send: (text) => this.#receive({ type: DATA, seq: ++this.#seq, payload: Buffer.from(text) }) }), {});
  #bucket = memoryBucket();
  #name;
  #backend;
  #epoch = 0n;
  #seq = 0;

  constructor(t, name) {
    this.#name = name;
    t.after(() => void this.#backend.router.evictAll());
  }

  /** Replaces the backend, as after a crash, and returns the time until the client has its view. */
  async load(Class) {
    const handlers = handlersOf({ test: Class }).kinds[this.#name.split(":")[0]], start = Date.now();
    const fetch = async () => Response.json({}); // a nearby matchmaker that agrees
    const load = (room) => handlers.load(Object.assign(room, { name: this.#name, fetch }));
    const epoch = ++this.#epoch, store = distantPostgres(hooked(this.#bucket, () => epoch === this.#epoch || new Promise(() => {})), TRIP_MS);
    void this.#backend?.router.evictAll();
    this.#backend = startRouter({ ...handlers, load }, store, { maxMessage: 1 << 20, keep: 1 << 20 });

    const { frames } = this.#backend;
    let shownAt;
    frames.push = (frame) => {
      if (epoch !== this.#epoch) return;
      if (frame.type === ALARM && frame.size === PIN) setTimeout(() => this.#receive({ type: ALARM, size: PIN }), RAFT_MS);
      if (frame.type !== DATA) return Array.prototype.push.call(frames, frame);
      const text = String(Buffer.from(frame.payload));
      if (JSON.parse(text).sync) shownAt ??= Date.now();
      queueMicrotask(() => this.link.receive(text));
    };
    this.#receive({ ...open, seq: this.#seq + 1 });
    if (epoch === 1n) this.link.open();
    else this.link.sync();
    await until(() => shownAt);
    return shownAt - start;
  }

  /** Makes a call, and waits until the client has confirmed its reply. */
  async play() {
    let result;
    void this.link.call("add").then((count) => delay(5000).then(() => result = count));
    await until(() => result);
  }

  /** Returns the time until the backend has released the room for a move. */
  async release() {
    const start = Date.now();
    this.#receive({ type: ROOM_STORE });
    await until(() => this.#backend.frames.some(({ type }) => type === ROOM_RELEASE));
    return Date.now() - start;
  }

  #receive(frame) {
    this.#backend.receive({ ...frame, epoch: this.#epoch });
  }
}

test("a new room shows its first view after three round trips", async (t) => {
  assert.equal(await new Visit(t, "test").load(Counter), 3 * TRIP_MS);
});

test("the first match takes one round trip for its matchmaker, and two and a reminder for its room", async (t) => {
  assert.equal(await new Visit(t, "test-match").load(Arena), TRIP_MS);
  assert.equal(await new Visit(t, "test:m-0123456789ab").load(Arena), 2 * TRIP_MS + RAFT_MS);
});

for (const [Class, trips] of [[Counter, 3], [Arena, 2]]) {
  test(`a stored ${Class.name} shows its view ${trips} round trips after a crash, and needs at most one more to move`, async (t) => {
    const visit = new Visit(t, "test");
    await visit.load(Class);
    await visit.play();
    assert.equal(await visit.load(Class), trips * TRIP_MS);

    await visit.play();
    assert.ok(await visit.release() <= TRIP_MS);
    assert.deepEqual([await visit.load(Class), visit.link.snapshot.state], [trips * TRIP_MS, 2]);
  });
}

test("a client survives the loss of a backend that has shown a stored room, but has not committed it", async (t) => {
  const visit = new Visit(t, "test");
  await visit.load(Arena);
  await visit.play();
  for (let i = 0; i < 2; i++) await visit.load(Arena);
  await visit.play();
  assert.equal(visit.link.snapshot.state, 2);
});

test("a migrated room shows nothing before its first commit", async (t) => {
  const visit = new Visit(t, "test");
  await visit.load(Arena);
  await visit.play();
  assert.equal(await visit.load(class extends Arena {
    version = 2;
    migrate(saved) { return saved; }
  }), 3 * TRIP_MS);
});
