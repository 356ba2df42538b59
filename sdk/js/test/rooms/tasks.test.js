import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { z } from "zod";
import { Room, call, event, refuse, task } from "../../rooms/server/rooms.js";
import { until } from "../node.js";
import { gatedBucket, start, when } from "../typed.js";

const HOUR = 3_600_000;

/** Returns a game whose task `job` has this definition, and the contexts of the job's attempts. */
function gameWith(work, options = {}) {
  const attempts = [];
  class Desk extends Room {
    state = { results: [] };
    word = event();
    view() {
      return { results: this.state.results, alarmAt: this.alarmAt };
    }
    begin = call(z.any(), ({ input, ...how } = {}) => this.job.start(input, how));
    beginAndRefuse = call(() => {
      this.job.start();
      return refuse("no");
    });
    stop = call(z.string(), (key) => this.job.cancel(key));
    remove = call(() => this.delete());
    job = task({
      work: (input, context) => {
        attempts.push(context);
        return work.call(this, input, context);
      },
      done: (result) => void this.state.results.push(result),
      failed: (failure, input) => void this.state.results.push({ ...failure, input }),
      ...options,
    });
    remind = call(z.any(), ({ text, ...how }) => void this.reminder.start(text, how));
    reminder = task({
      done: (text) => {
        this.state.results.push(text);
        if (text === "again") this.reminder.start("last", { delay: HOUR });
      },
    });
    alarm() {
      this.state.results.push("alarm");
    }
  }
  return { rooms: { desk: Desk }, Desk, attempts };
}

const untilAborted = (_, { signal }) => once(signal, "abort").then(() => "late");

test("a task's work begins after the commit, streams events while the room serves, and its result is applied", async (t) => {
  let finish;
  const store = gatedBucket('"tasks"'), { rooms, attempts } = gameWith(async function (input) {
    this.word.send(`${input} ${this.state.results.length}`);
    return new Promise((resolve) => finish = resolve);
  });
  const game = await start(t, rooms, { store }), ann = game.as("ann").desk(), words = [];
  ann.on("word", (word) => words.push(word));
  await assert.rejects(ann.beginAndRefuse(), { code: "no" });

  const held = store.hold(), begun = ann.begin({ input: "once" });
  await held;
  assert.equal(attempts.length, 0);
  store.open();
  const id = await begun;
  await until(() => words.length);
  assert.equal(await ann.stop("other"), false);
  assert.deepEqual(await game.tasks("desk"), [
    { id, name: "job", key: undefined, input: "once", status: "running", at: undefined, attempts: 1, error: undefined },
  ]);
  assert.equal((await game.stored("desk")).typedRoom, 2);

  finish("text");
  await game.awaitTasks();
  assert.deepEqual([words, ann.state.results, attempts.map((each) => each.id)], [["once 0"], ["text"], [id]]);
  assert.deepEqual(Object.keys(await game.stored("desk")), ["typedRoom", "version", "life", "phase", "state", "fields", "shape", "online", "replies"]);
  assert.equal((await game.stored("desk")).typedRoom, 1);
});

test("after a crash, the task of an empty room resumes with the same ID, and is applied once", async (t) => {
  const { rooms, attempts } = gameWith((input, context) => context.attempt === 1 ? untilAborted(input, context) : "second");
  const game = await start(t, rooms), ann = game.as("ann").desk();
  const id = await ann.begin();
  await ann.close();
  await game.crash();
  await until(async () => (await game.stored("desk")).state.results.length);
  assert.deepEqual(attempts.map((each) => [each.id, each.attempt]), [[id, 1], [id, 2]]);
  await game.crash();
  assert.deepEqual((await game.as("ann").desk().joined).results, ["second"]);
});

test("an empty room stays loaded while a task runs, and is unloaded while it waits", async (t) => {
  let finish;
  const { rooms, attempts } = gameWith(() => new Promise((resolve) => finish = resolve));
  const game = await start(t, rooms, { releaseAfter: 20, rejoinWait: 10 }), [busy, idle] = ["busy", "idle"].map((id) => game.as("ann").desk(id));
  await busy.begin();
  await idle.begin({ delay: HOUR });
  const [busySignal, idleSignal] = await Promise.all(["busy", "idle"].map((id) => game.app.do(`desk:${id}`, (room) => room.signal)));
  await busy.close();
  await idle.close();
  await until(() => idleSignal.aborted);
  assert.equal(busySignal.aborted, false);
  finish("done");
  await until(() => busySignal.aborted);
  assert.deepEqual([attempts.length, (await game.stored("desk:busy")).state.results], [1, ["done"]]);
});

test("a cancelled, replaced or deleted task is aborted, and its late result and events are discarded", async (t) => {
  const { rooms, attempts } = gameWith(async function (input, context) {
    if (input) return input;
    context.signal.addEventListener("abort", () => this.word.send("aborted"));
    await untilAborted(input, context);
    this.word.send("late");
    return "late";
  });
  const game = await start(t, rooms), ann = game.as("ann").desk(), words = [];
  ann.on("word", (word) => words.push(word));
  assert.equal(await ann.stop(await ann.begin()), true);
  await ann.begin({ key: "answer" });
  await ann.begin({ key: "answer", input: "new" });
  await game.awaitTasks();
  await ann.begin();
  await ann.remove();
  await game.awaitTasks();
  assert.deepEqual([attempts.map(({ signal }) => signal.aborted), ann.state.results, words], [[true, true, false, true], ["new"], []]);
});

test("failed work is retried with backoff and then reported, and a refusal or a result that is not JSON is final", async (t) => {
  const ends = { down: () => Promise.reject(new Error("down")), refused: () => refuse("declined", "no funds"), date: () => new Date() };
  const errors = [], { rooms, attempts } = gameWith((input) => ends[input](), { attempts: 4 });
  const onError = (error, context) => errors.push(`${context.function}: ${error.message}`);
  const game = await start(t, rooms, { onError, allowFailures: true }), ann = game.as("ann").desk();
  await ann.begin({ input: "down" });
  await until(() => errors.length);
  assert.deepEqual(game.failures, [], "a single failure would undo a rollout");
  await game.advance(1000);
  await game.advance(2000);
  const [{ status, at, attempts: count, error }] = await game.tasks("desk");
  assert.deepEqual([status, count, error, at - Date.now() <= 4000, at - Date.now() > 2000], ["retrying", 3, "down", true, true]);

  for (const input of ["refused", "date"]) {
    await game.awaitTasks();
    await ann.begin({ input });
  }
  await game.awaitTasks();
  const notJSON = "result is of the type Date, which JSON cannot hold";
  assert.deepEqual(ann.state.results, [
    { message: "down", input: "down" }, { message: "no funds", code: "declined", input: "refused" }, { message: notJSON, input: "date" },
  ]);
  assert.deepEqual([attempts.length, errors], [6, [...Array(4).fill("desk.job: down"), `desk.job: ${notJSON}`]]);
  assert.equal(game.failures.length, 4);
});

test("work that times out is aborted, and a final failure without a handler counts as the room's exception", async (t) => {
  const { rooms, attempts } = gameWith(() => new Promise(() => {}), { attempts: 2, timeout: 1, failed: undefined });
  const game = await start(t, rooms, { allowFailures: true });
  await game.as("ann").desk().begin();
  await game.awaitTasks();
  assert.deepEqual(attempts.map(({ signal }) => signal.reason.name), ["TimeoutError", "TimeoutError"]);
  assert.match(String(game.failures), /desk\.job has timed out/);
  assert.deepEqual(await game.tasks("desk"), []);
});

test("the test kit times out running work without waiting", async (t) => {
  const { rooms, attempts } = gameWith(untilAborted, { attempts: 2 }), game = await start(t, rooms, { allowFailures: true }), ann = game.as("ann").desk();
  await ann.begin();
  await game.timeOutTasks();
  assert.equal((await game.tasks("desk"))[0].status, "retrying");
  await until(() => attempts.length === 2);
  await game.timeOutTasks();
  assert.deepEqual(ann.state.results, [{ message: "the work of desk.job exceeded its timeout of 600000 ms" }]);
});

/** Crashes the backend, and starts the tasks of these desks without their pauses. */
async function crashAndHurry(game, ids) {
  await game.crash();
  for (const id of ids) await game.app.do(`desk:${id}`, ({ data }) => data.host.tasks.hurry(() => true));
}

test("work that crashes keep interrupting restarts after random pauses, then runs alone, and finally fails", async (t) => {
  const { rooms, attempts } = gameWith(untilAborted), game = await start(t, rooms, { allowFailures: true }), ann = game.as("ann").desk("a");
  for (let i = 0; i < 8; i++) await ann.begin();
  for (const [i, [started, least, most]] of [[8, 0, 0], [16, 0, 0], [24, 5, 20], [32, 20, 80], [33, 80, 300]].entries()) {
    await until(() => attempts.length === started);
    const before = Date.now();
    await game.crash();
    const times = (await game.tasks("desk", "a")).map(({ at }) => at).filter(Boolean);
    assert.equal(times.length, [0, 0, 8, 8, 1][i]);
    assert.equal(new Set(times).size > 1, times.length > 1);
    for (const at of times) assert.ok(at >= before + 1000 * least && at <= Date.now() + 1000 * most);
    await game.app.do("desk:a", ({ data }) => data.host.tasks.hurry(() => true));
  }

  await until(() => attempts.length === 34);
  const { id } = attempts[32];
  for (const task of await game.tasks("desk", "a")) if (task.id !== id) await ann.stop(task.id);
  await until(() => attempts.some((each) => each.id === id && each.attempt === 6));
  await game.crash();
  await game.awaitTasks();
  assert.deepEqual([ann.state.results.filter(({ message }) => /keep interrupting/.test(message)).length, attempts.at(-1).attempt], [1, 6]);
});

test("tasks that crash the backend neither fail a long task in another room nor delay a new one", async (t) => {
  let finish;
  const { rooms, attempts } = gameWith((input, context) => {
    context.input = input;
    if (input === "long") return new Promise((resolve) => finish = resolve);
    return input === "quick" ? input : untilAborted(input, context);
  });
  const game = await start(t, rooms, { allowFailures: true }), ids = ["a", "b", "c"], desks = ids.map((id) => game.as("ann").desk(id));
  const running = () => attempts.filter(({ signal, input }) => !signal.aborted && input !== "quick");
  for (const [i, input] of ["crashing", "crashing", "long"].entries()) await desks[i].begin({ input });
  for (let crashes = 0; crashes < 4; crashes++) {
    await until(() => running().length === 3);
    await crashAndHurry(game, ids);
  }

  for (let round = 1; round <= 5; round++) { // two last attempts of each crashing task, and one of the long one
    await until(() => running().length);
    await desks[2].begin({ input: "quick" });
    await when(desks[2], ({ state }) => state.results.filter((result) => result === "quick").length === round);
    const [attempt, ...others] = running();
    assert.deepEqual(others, []);

    if (attempt.input === "long") {
      attempts.splice(attempts.indexOf(attempt), 1);
      finish("finished");
      await when(desks[2], ({ state }) => state.results.includes("finished"));
    } else {
      await crashAndHurry(game, ids);
    }
  }
  await game.awaitTasks();
  assert.deepEqual(desks.map(({ state }) => state.results.filter((result) => result !== "quick").map((result) => result.input ?? result)), [["crashing"], ["crashing"], ["finished"]]);
});

test("healthy tasks that restarts have interrupted all finish, also after the one that runs alone is cancelled", async (t) => {
  const { rooms, attempts } = gameWith((input, context) => context.attempt < 5 || attempts.length === 13 ? untilAborted(input, context) : input);
  const game = await start(t, rooms), ids = ["a", "b", "c"], desks = ids.map((id) => game.as("ann").desk(id));
  for (const desk of desks) await desk.begin({ input: "done" });
  for (let crashes = 1; crashes <= 4; crashes++) {
    await until(() => attempts.length === 3 * crashes);
    await crashAndHurry(game, ids);
  }
  await until(() => attempts.length === 13);
  for (const desk of desks) await desk.stop(attempts[12].id);
  await game.awaitTasks();
  assert.deepEqual([desks.flatMap(({ state }) => state.results), attempts.length], [["done", "done"], 15]);
});

test("the results that a throwing done leaves in the room are limited in size, and hold up only tasks of their name", async (t) => {
  const { Desk, attempts } = gameWith((size) => "x".repeat(size), { done: (text) => assert.ok(!text, "a bug") });
  class Busy extends Desk {
    static incremental = true;
    other = task({ work: () => "other", done: (result) => void this.state.results.push(result) });
  }
  const rooms = { desk: Busy };
  const game = await start(t, rooms, { allowFailures: true }), ann = game.as("ann").desk();
  const run = async (count, size) => {
    await game.do("desk", "", (room) => Array.from({ length: count }, () => room.job.start(size)));
    await game.awaitTasks();
    return (await game.tasks("desk")).filter(({ error }) => error).length;
  };
  await ann.joined;
  await run(1, 1 << 20);
  assert.match(ann.state.results[0].message, /limit of 1 MiB/);

  assert.deepEqual([await run(20, 1), await run(1, 0), (await game.tasks("desk")).length], [20, 20, 20]);
  assert.deepEqual([await run(20, (1 << 20) - 2), attempts.length], [36, 38]);
  await game.do("desk", "", (room) => room.other.start());
  await when(ann, () => ann.state.results.at(-1) === "other");

  let applied = 0;
  await game.crash({ desk: class extends gameWith((size) => size, { done: () => void applied++ }).Desk { static incremental = true; } });
  await game.awaitTasks();
  assert.deepEqual([await game.tasks("desk"), applied], [[], 40]);
});

test("a task that was missing is retried like any other once a release has it again", async (t) => {
  const { rooms, Desk } = gameWith((_, { attempt }) => attempt > 1 ? "second" : Promise.reject(new Error("down")));
  const game = await start(t, rooms, { allowFailures: true }), ann = game.as("ann").desk();
  await ann.begin({ delay: HOUR });
  await game.crash({ desk: class extends Desk { job = undefined; } });
  await game.advance(HOUR);
  await game.crash(rooms);
  await game.awaitTasks();
  assert.deepEqual(ann.state.results, ["second"]);
});

test("work can neither change the room nor read its user, and is not retried for trying", async (t) => {
  const misuses = { write: (room) => room.state.results.push(1), post: (room) => room.post("x", "y"), start: (room) => room.job.start() };
  misuses.user = (room) => room.user;
  const { rooms, attempts } = gameWith(function (input) {
    misuses[input](this);
  });
  const game = await start(t, rooms, { allowFailures: true }), ann = game.as("ann").desk();
  for (const input of Object.keys(misuses)) await ann.begin({ input });
  await game.awaitTasks();
  assert.equal(ann.state.results.filter(({ message }) => /in a task's work; return a result, and apply it in done$/.test(message)).length, 3);
  assert.match(ann.state.results.at(-1).message, /a task has no user/);
  assert.equal(attempts.length, 4);
});

test("a timer that reads this.user is blocked, instead of acting for nobody", async (t) => {
  class Refunds extends Room {
    state = { coins: {} };
    refund = task({ done: () => void (this.state.coins[this.user] = 1) });
  }
  const game = await start(t, { refunds: Refunds }, { allowFailures: true });
  await game.do("refunds", "", (room) => room.refund.start());
  await game.awaitTasks();
  assert.match((await game.tasks("refunds"))[0].error, /pass this.user in the task's input/);
});

test("a release that lacks a task or throws in done loses neither it nor its result", async (t) => {
  const { rooms, Desk, attempts } = gameWith((input) => input), game = await start(t, rooms, { allowFailures: true }), ann = game.as("ann").desk();
  class Lacking extends Desk {
    job = undefined;
  }
  const broken = gameWith((input) => input, { done: () => assert.fail("a bug") });
  await ann.begin({ input: "kept", delay: HOUR });

  for (const [release, error] of [[{ desk: Lacking }, /class lacks it/], [broken.rooms, /a bug/]]) {
    await game.crash(release);
    await game.advance(HOUR);
    const [pending] = await game.tasks("desk");
    assert.equal(pending.status, "blocked");
    assert.match(pending.error, error);
  }
  await game.crash(rooms);
  await game.awaitTasks();
  assert.deepEqual([ann.state.results, broken.attempts.length, attempts.length], [["kept"], 1, 0]);
});

test("timers fire in order next to the alarm, which keeps its time through a crash", async (t) => {
  const { rooms } = gameWith(() => {}), game = await start(t, rooms), ann = game.as("ann").desk(), alarmAt = Date.now() + 10 * HOUR;
  await ann.joined;
  await game.do("desk", "", (room) => room.alarmAt = alarmAt);
  for (const [text, hours] of [["third", 3], ["again", 1], ["never", 20], ["second", 1.5]]) await ann.remind({ text, delay: hours * HOUR });
  await ann.remind({ text: "soon", delay: 1 });
  await when(ann, () => ann.state.results.length);
  await game.crash();
  await game.advance(4 * HOUR);
  assert.deepEqual(ann.state, { results: ["soon", "again", "second", "last", "third"], alarmAt });

  await game.fireAlarm("desk");
  assert.deepEqual([ann.state.results.at(-1), ann.state.alarmAt, (await game.tasks("desk")).length], ["alarm", null, 1]);
  await assert.rejects(game.fireAlarm("desk"), /has none/);
  await game.do("desk", "", (room) => room.alarmAt = alarmAt);
  await game.advance(20 * HOUR);
  assert.equal(await game.app.do("desk", (room) => room.alarm), alarmAt, "an older release would not find the alarm");
});

test("the number of tasks, their inputs and their concurrency are limited, and mistakes get clear errors", async (t) => {
  const { rooms, attempts } = gameWith(untilAborted), game = await start(t, rooms);
  const act = (action) => game.do("desk", "", action);
  await assert.rejects(act((room) => [1, 2].map(() => room.job.start("x".repeat(600_000)))), /limit of 1 MiB/);
  await assert.rejects(act((room) => room.job.start(new Date())), /the input of job is of the type Date/);
  await assert.rejects(act((room) => room.job.start(1, { delay: Date.now() })), /invalid delay/);
  await assert.rejects(act((room) => room.job.start(1, { after: 5 })), /unknown option "after"/);
  await assert.rejects(act((room) => room.job.cancel()), /missing key/);
  assert.throws(() => task(async () => {}), /invalid options of task/);

  const [first] = await act((room) => Array.from({ length: 1000 }, () => room.job.start()).slice(0, 1));
  await assert.rejects(act((room) => room.job.start()), /limit of 1000 pending tasks/);
  await until(() => attempts.length >= 16);
  assert.equal((await game.tasks("desk")).filter(({ status }) => status === "queued").length, 984);
  await act((room) => room.job.cancel(first));
  await until(() => attempts.length === 17);
});

test("a dry run starts no task", async (t) => {
  const { Desk, attempts } = gameWith(untilAborted);
  class Eager extends Desk {
    join() {
      this.job.start();
    }
  }
  const game = await start(t, { desk: Eager }, { dryRun: ["join"] });
  await game.as("ann").desk().joined;
  await until(() => attempts.length);
  assert.deepEqual(await game.dryRun("desk"), []);
  assert.deepEqual([attempts.length, attempts[0].signal.aborted, (await game.tasks("desk")).length], [1, false, 1]);
});
