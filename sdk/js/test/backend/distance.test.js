import assert from "node:assert/strict";
import { test } from "node:test";
import { DATA } from "../../backend/codec.js";
import { StaleFilter } from "../../backend/tunnel/stale.js";
import { Uplink } from "../../backend/tunnel/uplink.js";
import { ResponseWindow } from "../../backend/tunnel/window.js";

const PART = 32 << 10, MIB = 1 << 20;

function fakeClock(t) {
  const clock = { now: 1 };
  performance.now = () => clock.now; // a mock would record each call
  t.after(() => delete performance.now);
  return clock;
}

/** Sends ticks for 100 s over a line that carries `rate(now)` bytes per millisecond. Returns the drops, and the longest wait after 10 s. */
function sendTicks(t, { roundTrip, rate, size = 6000, every = 33, blocked = () => false, lease = Infinity }) {
  const clock = fakeClock(t), answers = [], sent = [], result = { dropped: 0, longest: 0, warnings: 0 };
  const filter = new StaleFilter(() => result.warnings++);
  let unsent = 0;
  const heartbeat = () => {
    filter.heartbeatSent();
    sent.push(clock.now);
    let arrival = clock.now;
    for (let left = unsent; left > 0; arrival++) left -= rate(arrival);
    answers.push(arrival + roundTrip);
  };
  for (heartbeat(); clock.now < 100_000; clock.now++) {
    unsent = Math.max(unsent - rate(clock.now), 0);
    if (blocked(clock.now)) continue;
    const hasLease = !sent.length || clock.now - sent[0] < lease;
    if (hasLease && clock.now > 1000 && (clock.now % every === 0 || blocked(clock.now - 1))) {
      if (filter.drops()) {
        result.dropped++;
      } else {
        if (clock.now > 10_000) result.longest = Math.max(result.longest, unsent / rate(clock.now));
        filter.queued(size);
        unsent += size;
      }
    }
    if (filter.needsHeartbeat || clock.now % 500 === 0) heartbeat();
    for (; answers[0] <= clock.now; answers.shift(), sent.shift()) filter.heartbeatAnswered();
  }
  return result;
}

for (const [name, line] of Object.entries({
  "a far line in slow start": { roundTrip: 280, rate: (now) => 50 * 2 ** Math.min(Math.max(Math.floor((now - 1000) / 280), 0), 8) },
  "a nearly full line": { roundTrip: 280, rate: () => 200 },
  "large bursts": { roundTrip: 150, rate: () => 400, size: 200_000, every: 1000 },
  "a process that blocks": { roundTrip: 1, rate: () => 100_000, size: 50_000, blocked: (now) => now % 3000 > 2000 },
})) {
  test(`no unreliable message is dropped for ${name}`, (t) => assert.equal(sendTicks(t, line).dropped, 0));
}

for (const roundTrip of [20, 150, 280]) {
  test(`unreliable messages do not queue on a narrow line of ${roundTrip} ms`, (t) => {
    const { dropped, longest, warnings } = sendTicks(t, { roundTrip, rate: () => 60 }); // a third of the 3,000 ticks
    assert.ok(longest < 500 && dropped < 2200, `${dropped} ticks were dropped, and one waited for ${longest} ms`);
    assert.equal(warnings, 1);
  });
}

test("unreliable messages are dropped even if the queue ends the lease first", (t) => {
  const { longest } = sendTicks(t, { roundTrip: 280, rate: () => 60, lease: 900 });
  assert.ok(longest < 500, `a tick waited for ${longest} ms`);
});

test("no more unreliable messages are dropped once a narrow line has recovered", (t) => {
  const { dropped } = sendTicks(t, { roundTrip: 150, rate: (now) => now < 5000 ? 60 : 1000 });
  assert.ok(dropped > 0 && dropped < 150, `${dropped} ticks were dropped`);
});

/** Returns the most bytes in flight of a response whose client takes up to `rate` bytes in each round trip. */
function respond(t, { roundTrip, rate = Infinity, grows = true }, uplink = { overdraft: 0, tunnel: { borrowed: 0 } }) {
  const clock = fakeClock(t), window = new ResponseWindow(uplink, grows);
  let sent = 0, acknowledged = 0, most = 0;
  for (let round = 0; round < 10; round++) {
    clock.now += roundTrip;
    acknowledged = Math.min(sent, acknowledged + Math.floor(rate / PART));
    window.acknowledged(acknowledged);
    for (; !window.full; sent++) window.sent(PART);
    most = Math.max(most, (sent - acknowledged) * PART);
  }
  return { most, window };
}

test("the window of a response grows only for a distant and fast client of a current node", (t) => {
  assert.equal(respond(t, { roundTrip: 280 }).most, 3 * MIB);
  for (const path of [{ roundTrip: 5 }, { roundTrip: 280, rate: 100_000 }, { roundTrip: 280, grows: false }]) {
    assert.equal(respond(t, path).most, MIB / 2);
  }
});

test("stalled responses share one limit, and return what they have borrowed", (t) => {
  const uplink = { overdraft: 0, tunnel: { borrowed: 0 } };
  const windows = Array.from({ length: 10 }, () => respond(t, { roundTrip: 280 }, uplink).window);
  assert.ok(uplink.overdraft >= 8 * MIB && uplink.overdraft < 8 * MIB + 2 * PART);
  for (const window of windows) window.close();
  assert.deepEqual(uplink, { overdraft: 0, tunnel: { borrowed: 0 } });
});

test("a large message to a distant node outgrows its room's credit", (t) => {
  const clock = fakeClock(t), size = 10e6;
  let written = 0, credited = MIB / 2, rounds = 0; // the node keeps half a window until the message is complete
  const write = (bytes) => written += bytes.length;
  const uplink = new Uplink({ window: MIB, unsentBytes: 0, unfinishedBytes: 0, waiting: new Set(), stale: { roundTrip: 280 }, write, scheduleFlush() {} }, 1n);
  uplink.sendMessage({ type: DATA, flags: 0, channel: 1, seq: 1, payload: new Uint8Array(size) });
  for (; written < size; rounds++) {
    clock.now += 281;
    uplink.addCredit(written - credited);
    credited = written;
    for (let i = 0; i < size / PART; i++) uplink.sendQueuedFrame();
  }
  assert.ok(rounds <= 5, `it took ${rounds} round trips`);
});
