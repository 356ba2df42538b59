// How a tunnel shares a slow network among the unreliable messages of its rooms.

import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { test } from "node:test";
import { ASK_ACTIVITY } from "../../backend/room/activity.js";
import { TRACE } from "../../backend/tunnel/bodies.js";
import { Tunnel } from "../../backend/tunnel/tunnel.js";
import { Uplink } from "../../backend/tunnel/uplink.js";
import { DATA, UNRELIABLE } from "../../codec.js";
import { until } from "../clock.js";
import { open, startRouter } from "../router.js";

const TICK_MS = 50, TICKS = 200, FRAME = new Uint8Array(30_000);

/** A socket that sends `rate` bytes per millisecond. As in Node, a write counts as pending until all of it has left. */
class SlowSocket extends EventEmitter {
  writable = true;
  writableLength = 0;
  #freeAt = 0;

  constructor(rate) {
    super();
    this.rate = rate;
  }

  write({ length }, onWritten) {
    this.writableLength += length;
    this.#freeAt = Math.max(this.#freeAt, Date.now()) + length / this.rate;
    setTimeout(() => {
      this.writableLength -= length;
      onWritten?.();
    }, this.#freeAt - Date.now());
  }
}

/** Ticks rooms with the given numbers of players, 10 ms apart, and returns how many frames each player of each room was sent. */
async function play(sizes, rate) {
  const tunnel = new Tunnel({ socket: new SlowSocket(rate), timeout: 3_600_000 }, { connected: () => new Uint8Array(0) });
  let ticks = 0;
  const rooms = sizes.map((size, index) => {
    const uplink = new Uplink(tunnel, BigInt(index)), sent = Array(size).fill(0);
    const tick = () => {
      for (const channel of sent.keys()) {
        if (uplink.sendMessage({ type: DATA, flags: UNRELIABLE, channel, payload: FRAME })) sent[channel]++;
      }
      ticks++;
    };
    setTimeout(() => setInterval(tick, TICK_MS), 10 * index);
    return sent;
  });
  await until(() => ticks === TICKS * sizes.length);
  return rooms;
}

test("a large tick reaches every player if the network keeps up", async () => {
  assert.deepEqual((await play([16, 2], 100_000)).flat(), Array(18).fill(TICKS));
});

for (const [sizes, share] of [[[16], 0.5], [[16, 1], 0.9], [[10, 10, 10, 10], 0.5], [[4, 4, 4, 4], 0.25]]) {
  test(`rooms of ${sizes.join(", ")} players lose frames evenly on a network that carries ${100 * share}% of them`, async () => {
    const players = sizes.reduce((sum, size) => sum + size);
    const rooms = await play(sizes, share * players * FRAME.length / TICK_MS);
    for (const sent of rooms) assert.equal(new Set(sent).size, 1);
    const counts = rooms.map(([count]) => count);
    assert.ok(Math.max(...counts) - Math.min(...counts) <= 2, `${counts}`);
    assert.ok(Math.min(...counts) >= share * TICKS / 2 && Math.max(...counts) < TICKS, `${counts}`);
  });
}

test("a room's activity counts its dropped messages", async () => {
  let isSent;
  const { tunnel, receive, frames } = startRouter({ join: (_, session) => void (isSent = session.send("frame", { unreliable: true })) });
  tunnel.admitsUnreliable = () => false;
  receive(open);
  await until(() => isSent === false);
  receive({ type: TRACE, size: ASK_ACTIVITY });
  assert.equal(frames.at(-1).user.subarray(7 * 8).toString("hex"), "00" + "0000000000000001" + "0000000000000000" + "00");
});
