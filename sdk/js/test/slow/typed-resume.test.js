// Tasks continue in rooms that no client visits. The tests watch only the store and the journal, because a request would load the room.

import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { startNode, until } from "../node.js";
import { Fleet } from "./typed-fleet.js";

const ROOM = "report:1";
/** A running task sets an alarm this far ahead, which only the store scan should need. */
const FALLBACK_MS = 60_000;
/** Long enough for a room to be unloaded, which does not happen within 3 s of its alarm. */
const DELAY_MS = 7000;

const node = await startNode();

/** Starts a task on a fleet's only backend. */
async function begin(t, options, atNode = node, env = {}) {
  const fleet = new Fleet(t, atNode, "typed-task-backend.js"), first = await fleet.start(env), begunAt = Date.now();
  await fleet.connectServer().report("1").begin(options);
  if (options.hangs) await until(() => fleet.journal(ROOM, "work").length);
  return { fleet, first, begunAt };
}

/** Waits until the room has no task, and checks that it has one result, from the last of the given backends. */
async function expectWorkOn(fleet, ...backends) {
  const { state } = await until(() => fleet.stored(ROOM).then((record) => !record.tasks && record)), work = fleet.journal(ROOM, "work");
  assert.deepEqual(work.map(({ id, attempt, backend }) => [id, attempt, backend]), backends.map(({ name }, i) => [work[0].id, i + 1, name]));
  assert.deepEqual(state.results, [`attempt ${backends.length} on ${backends.at(-1).name}`]);
  return work.at(-1).at;
}

/** Checks that the work has resumed without the fallback alarm, for which a node loads a room a little early. */
async function expectPromptly({ fleet, first, begunAt }, second) {
  assert.ok(await expectWorkOn(fleet, first, second) < begunAt + FALLBACK_MS - 5000, "the task has waited for its fallback alarm");
}

/** Ways in which a room leaves its backend for a second one that is already attached. */
const DEPARTURES = {
  "kill -9": (fleet, first) => fleet.stop(first, "SIGKILL"),
  "SIGTERM": (fleet, first) => fleet.stop(first, "SIGTERM"),
  "rooms move": (fleet) => fleet.command("rooms", "move", ROOM),
  "a rollout, whose dry run does no work": (fleet, _, second) => fleet.command("rollout", second.name, "--watch", "100ms"),
};

describe("in an empty room", { concurrency: 4 }, () => {
  test("a delayed task runs after its room was unloaded", async (t) => {
    const { fleet, first, begunAt } = await begin(t, { delay: DELAY_MS });
    assert.ok(await expectWorkOn(fleet, first) >= begunAt + DELAY_MS, "the task ran early");
    assert.equal(fleet.journal(ROOM, "load").length, 2);
  });

  for (const [status, options] of Object.entries({ running: { hangs: true }, delayed: { delay: FALLBACK_MS + DELAY_MS } })) {
    test(`the store scan finds a ${status} task after the node has lost its data`, async (t) => {
      // The first backend's clock is behind, as if the outage had lasted until the fallback alarm.
      const { fleet, first } = await begin(t, options, await startNode(), { CLOCK_BEHIND_MS: FALLBACK_MS });
      await fleet.stop(first, "SIGKILL");
      process.kill(fleet.node.pid, "SIGKILL");
      fleet.node = await startNode("--store-scan=on");
      await expectWorkOn(fleet, ...options.hangs ? [first] : [], await fleet.start());
    });
  }

  for (const [way, depart] of Object.entries(DEPARTURES)) {
    test(`a running task resumes promptly on another backend after ${way}`, async (t) => {
      const begun = await begin(t, { hangs: true }), { fleet, first } = begun, second = await fleet.start();
      await depart(fleet, first, second);
      await expectPromptly(begun, second);
    });
  }

  for (const [way, depart] of Object.entries(DEPARTURES).slice(1)) {
    test(`the running task of an endless chain finishes on its backend before ${way}`, async (t) => {
      const { fleet, first } = await begin(t, { delay: 600_000 }, node, { WORK_MS: 4000, CHAINS: "1" }), second = await fleet.start();
      await fleet.connectServer().report("1").begin({ hangs: true });
      await depart(fleet, first, second);
      const { results } = (await fleet.stored(ROOM)).state, finished = results.filter((result) => result.endsWith(first.name));
      assert.equal(results[0], `attempt 1 on ${first.name}`);
      assert.ok(finished.length < 10, "the tasks that began later have kept the room for the whole stop time");
    });
  }

  test("a rollout rejects a release whose work throws", async (t) => {
    const { fleet } = await begin(t, { hangs: true }), broken = await fleet.start({ BROKEN: "1" });
    await assert.rejects(fleet.command("rollout", broken.name, "--watch", "20s"), ({ stdout, stderr }) => /report\.write/.test(stdout + stderr));
  });

  test("a running task resumes promptly when a backend returns after the only one got SIGTERM", async (t) => {
    const begun = await begin(t, { hangs: true }), { fleet, first } = begun;
    await fleet.stop(first, "SIGTERM");
    await until(async () => !JSON.parse(await fleet.command("backends", "--json")).backends?.length);
    await expectPromptly(begun, await fleet.start());
  });
});
