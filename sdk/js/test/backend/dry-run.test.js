// The dry run of a room with plain handlers, and the list of recent failures.

import assert from "node:assert/strict";
import { test } from "node:test";
import { CloseError, openStore } from "../../backend/backend.js";
import { encodeDryRun, encodeFailures } from "../../backend/room/failure-bodies.js";
import { FailureLog, culpritOf } from "../../backend/room/failure-log.js";
import { ASK_CHECK } from "../../backend/room/rollout.js";
import { memoryBucket } from "../../backend/testing/backend.js";
import { TRACE } from "../../backend/tunnel/bodies.js";
import { until } from "../clock.js";
import { open, startRouter } from "../router.js";

const ROOM = 3, DRY_RUN = 4, CHECKED = 33;
const RUNNING = 1, STORED = 2, REFUSED = 5;

function bug() {
  throw new Error("a bug");
}

async function pass(ms) {
  let hasPassed = false;
  setTimeout(() => hasPassed = true, ms);
  await until(() => hasPassed);
}

/** Starts a backend whose store has room 2, of the kind "match". */
async function start(handlers) {
  const bucket = memoryBucket(), { writer } = await openStore(bucket, "2", 1n);
  await writer.commit({ content: Buffer.from("saved"), kind: "match" });
  const { router, tunnel, receive } = startRouter({ kinds: { match: { save: () => "saved", ...handlers } } }, bucket), answers = [], lines = [];
  tunnel.send = (frame) => frame.type === TRACE && frame.size === CHECKED && answers.push(frame);
  router.log.error = router.log.warn = (line) => lines.push(line);
  return {
    lines,
    open: () => receive({ ...open, epoch: 5n }),
    ask: (code = DRY_RUN) => receive({ type: TRACE, size: ASK_CHECK, code }),
    failures: () => router.failureLog.after(0).map(({ handler, source }) => `${handler} ${source}`.trim()),
    async answer() {
      await until(() => answers.length);
      return answers.shift();
    },
    async expect(outcome, failed, ...failures) {
      const { code, user } = await this.answer();
      assert.deepEqual([code, user], [outcome, encodeDryRun("", failed, failures.map((parts) => culpritOf(...parts.split(" "))))]);
    },
  };
}

test("the answers have the golden bytes of wire/check_test.go, and fit into a frame", () => {
  const failure = { number: 7, room: 2n, at: performance.now() - 1500, handler: "message", source: "a.b", name: "a:1" };
  assert.equal(encodeFailures([failure]).toString("hex"), "00000000000000070000000000000002000005dc000403612e6203613a31");
  assert.equal(encodeDryRun("a:1", "dryRun", [culpritOf("dryRun", "a.b")]).toString("hex"), `001103613a31${"00".repeat(20)}001103612e6200`);
  assert.equal(encodeFailures(Array(100).fill(failure)).length, 34 * 30);
});

test("a dry run lists each failure, and tells neither the error handler nor the failure list", async () => {
  let errors = 0;
  const backend = await start({
    load: (room) => room.every(1, bug),
    dryRun(room) {
      for (const name of ["match.a", "match.b", "match.a"]) void room.do(() => room.track(name, bug));
      bug();
    },
    save: bug,
    error: () => void errors++,
  });
  backend.ask();
  await backend.expect(STORED, "dryRun", "dryRun", "do match.a", "do match.b", "every", "save");
  assert.deepEqual([errors, backend.failures()], [0, []]);

  backend.ask(ROOM);
  assert.equal((await backend.answer()).user.readUInt16BE(), 11, "an older CLI's check skips dryRun, and ends with the tick");
});

test("a refusal is not a failure", async () => {
  const refuse = () => Promise.reject(new CloseError(4600));
  const passing = await start({ dryRun: refuse }), refusing = await start({ load: refuse });
  passing.ask();
  await passing.expect(STORED);
  refusing.ask();
  await refusing.expect(REFUSED, "load");
  refusing.open();
  await pass(100);
  assert.deepEqual(refusing.failures(), []);
});

test("the failure list has the failures that a room survives, and those that end it", async () => {
  const cases = {
    "load": { load: bug },
    "join": { join: bug },
    "save": { save: bug },
    "every match.tick": { load: (room) => room.every(10, () => room.track("match.tick", bug)), error: () => "continue" },
    "join match.text": { join: (room) => room.track("match.text", () => Promise.reject("text")) },
    "leave match.leave": { join: (room) => void room.do(() => room.track("match.leave", bug)) },
  };
  for (const [expected, handlers] of Object.entries(cases)) {
    const backend = await start(handlers);
    backend.open();
    await pass(3000);
    assert.deepEqual(backend.failures(), [expected]);
  }
});

test("a running room is copied only if it has the dryRun handler, and the copy does not wait for it", async () => {
  const plain = await start({}), blocked = await start({ join: () => new Promise(() => {}), dryRun: bug });
  for (const backend of [plain, blocked]) backend.open();
  await pass(100);
  for (const backend of [plain, blocked]) backend.ask();
  await plain.expect(RUNNING);
  await blocked.expect(STORED, "dryRun", "dryRun");
});

test("a copy that hangs fails, delays the real room only until then, and does nothing afterwards", async () => {
  const calls = [];
  let resume;
  const backend = await start({
    load(room) {
      calls.push(`load ${room.epoch}`);
      if (!room.epoch) return room.track("match.slow", () => new Promise((_, reject) => resume = reject));
    },
    release: (room) => calls.push(`release ${room.epoch}`),
  });
  backend.ask();
  await until(() => calls.length);
  backend.open();
  for (let i = 0; i < 7; i++) await pass(17_000);
  assert.deepEqual(calls, ["load 0"]);

  await backend.expect(STORED, "load", "load match.slow");
  await pass(20_000);
  backend.lines.length = 0;
  resume(new Error("late"));
  await pass(20_000);
  assert.deepEqual([calls, backend.lines], [["load 0", "load 5"], []]);
});

test("a repeated failure keeps its number until it expires", async () => {
  const log = new FailureLog(), list = (after) => log.after(after).map(({ number, room }) => [number, room]);
  log.add(1n, "", culpritOf("join"));
  log.add(2n, "", culpritOf("join"));
  for (let i = 0; i < 10; i++) {
    assert.deepEqual([list(0), list(1)], [[[1, 1n], [2, 2n]], [[2, 2n]]]);
    log.add(1n, "", culpritOf("join"));
    await pass(60_000);
  }
  assert.deepEqual(list(0), [[1, 1n]]);
});

test("noisy functions mask no other, and do not make the list endless", () => {
  const log = new FailureLog();
  let room = 0n;
  const flood = () => {
    for (let i = 0; i < 1000; i++) for (const name of ["a", "b"]) log.add(room++, "", culpritOf("message", name));
  };
  log.add(0n, "", culpritOf("message", "early"));
  flood();
  log.add(0n, "", culpritOf("message", "late"));
  flood();

  const all = log.after(0), count = (name) => all.filter(({ source }) => source === name).length;
  assert.deepEqual(["early", "late", "a", "b"].map(count), [1, 1, 255, 255]);
  flood();
  assert.deepEqual(log.after(all.at(-1).number), []);
});
