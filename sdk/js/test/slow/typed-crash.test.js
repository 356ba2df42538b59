// Typed rooms with the real clients and with backends that are processes. TRUNKLINE_SEED repeats the faults of a run.

import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import WebSocket from "ws";
import { issueToken } from "../../backend/backend.js";
import { connect } from "../../rooms/page/client.js";
import { startNode, until } from "../node.js";
import { seeded } from "../typed.js";
import { Page, Server, tokensOf } from "./typed-callers.js";
import { Fleet } from "./typed-fleet.js";

const FAULTS = ["before", "after", "move", "before", "after", "stop", "after", "move"];
const USERS = ["ann", "bob", "joe"], ROOMS = ["1", "2"], CALLS_BETWEEN_FAULTS = 250;
/** How a task of each plan ends, unless it is cancelled. */
const OUTCOMES = { plain: "done", delayed: "done", flaky: "done", timer: "rang", broken: "an outage", refusing: "declined" };

async function fill(fleet) {
  while (fleet.backends.size < 2) await fleet.start();
}

async function inflict(fleet, fault, room) {
  if (fault === "move") return fleet.command("rooms", "move", room);
  const children = [...fleet.backends.values()], ended = Promise.race(children.map((child) => once(child, "exit")));
  const tell = (moment) => children.forEach((child) => child.connected && child.send(moment, () => {}));
  if (fault === "stop") (await fleet.backendOf(room)).kill("SIGTERM");
  else tell(fault);
  await ended;
  tell("never");
  await fill(fleet);
}

/** Compares a room's stored tasks with the attempts that the backends have noted. It returns the plain tasks whose work was repeated. */
function checkTasks({ started, ended }, attempts) {
  const byToken = new Map(started.map(([token]) => [token, []])), ends = new Map();
  for (const attempt of attempts) {
    assert.ok(byToken.has(attempt.token), "work began for a task whose start was never stored");
    byToken.get(attempt.token).push(attempt);
  }
  for (const [token, ...end] of ended) {
    assert.ok(!ends.has(token), `a task has ended twice: ${ends.get(token)} and ${end}`);
    ends.set(token, end);
  }
  assert.deepEqual([...ends.keys()].sort(), [...byToken.keys()].sort());

  for (const [token, plan, earliest] of started) {
    const own = byToken.get(token), [outcome, result] = ends.get(token);
    assert.ok(own.every(({ id }) => id === own[0].id), "a task's ID has changed");
    assert.equal(new Set(own.map(({ attempt }) => attempt)).size, own.length, "an attempt began before it was counted in the store");
    assert.ok(own.every(({ at }) => at >= earliest), "work began before its delay had passed");
    if (outcome !== "cancelled") assert.equal(outcome, OUTCOMES[plan]);
    if (outcome === "done") assert.equal(result, own.toSorted((a, b) => a.attempt - b.attempt).at(-1).result);
    if (outcome === "rang") assert.ok(result >= earliest, "a timer rang early");
  }
  return started.filter(([token, plan]) => plan === "plain" && byToken.get(token).length > 1);
}

/** Checks the servers' calls and the tasks of all rooms, and that the faults have made both repeat. */
async function checkServersAndTasks(t, fleet, servers) {
  const calls = [], work = [], outcomes = [];
  for (const server of servers) {
    const name = `dice:${server.room}`;
    server.checkResults((await fleet.stored(name)).state.credits);
    calls.push(...server.repeatedByCrash(fleet.journal(name, "credit")));

    const { state } = await until(() => fleet.stored(name).then((record) => !record.tasks && record));
    work.push(...checkTasks(state, fleet.journal(name, "work")));
    outcomes.push(...state.ended.map(([, outcome]) => outcome));
  }

  const total = servers.reduce((sum, server) => sum + server.outcomes.size, 0);
  t.diagnostic(`crashes repeated ${calls.length} of ${total} servers' calls, and the work of ${work.length} of ${outcomes.length} tasks`);
  assert.deepEqual(new Set(calls.map((name) => name.split(" ")[0])), new Set(["keyed", "plain"]), "no crash repeated a call of each kind");
  assert.ok(work.length > 0, "no fault repeated a task's work");
  assert.deepEqual(new Set(outcomes), new Set([...Object.values(OUTCOMES), "cancelled"]));
}

function checkFormats(t, fleet) {
  const [deltas, compactions, plain] = ["delta", "compaction", "plain"].map((format) => fleet.journal("store", format).length);
  const summary = `${deltas} deltas, ${compactions} compactions and ${plain} commits without the option`;
  t.diagnostic(summary);
  assert.ok(deltas >= 20 && compactions >= 5 && plain > 0, `only ${summary}`);
}

/** Plays through all faults, and checks every result, task and post. It returns each page with the stored log of its room. */
async function playThroughFaults(t, { isOptimistic }) {
  const seed = process.env.TRUNKLINE_SEED ?? "1", random = seeded(seed);
  const pages = [], servers = [];
  t.after(() => Promise.all(pages.map((page) => page.close())));
  t.after(() => servers.forEach((server) => server.isStopped = true));
  const fleet = new Fleet(t, await startNode(), "typed-backend.js", { OPTIMISTIC: String(isOptimistic) });
  await fill(fleet);

  async function enter(user, plays) {
    const game = await connect({ nodes: fleet.url, app: fleet.app, token: issueToken(fleet.secret, { user }), WebSocket });
    pages.push(...ROOMS.map((room) => new Page(user, room, game.dice(room), plays && seeded(`${seed} ${user} ${room}`))));
  }
  for (const user of USERS) await enter(user, true);
  const client = fleet.connectServer();
  servers.push(...ROOMS.map((room) => new Server(client, room, seeded(`${seed} server ${room}`))));
  const counts = () => ROOMS.map((room) => pages.reduce((sum, page) => sum + (page.room === room ? page.outcomes.length : 0), 0));
  const play = (before = counts()) => until(() => counts().every((count, i) => count >= before[i] + CALLS_BETWEEN_FAULTS / ROOMS.length));

  const faults = FAULTS.map((fault) => [random(), fault]).sort(([a], [b]) => a - b).map(([, fault]) => fault);
  for (const [i, fault] of faults.entries()) {
    await play();
    if (i % 3 === 0) await enter(`spectator-${i}`, false); // the join races the fault
    await inflict(fleet, fault, `dice:${ROOMS[Math.floor(random() * ROOMS.length)]}`);
  }
  await play();
  for (const caller of [...pages, ...servers]) caller.isStopped = true;
  await Promise.all([...pages, ...servers].map(({ done }) => done));
  t.diagnostic(`seed ${seed}: ${counts().join(" and ")} calls, and the faults ${faults.join(", ")}`);

  const played = [];
  for (const room of ROOMS) {
    const { log } = (await fleet.stored(`dice:${room}`)).state;
    for (const page of pages.filter((page) => page.room === room)) {
      if (page.done) page.checkResults(log);
      await until(() => page.handle.state?.count >= log.length);
      played.push({ page, log });
    }
    await until(async () => (await fleet.stored(`ledger:${room}`))?.state.tokens.length >= log.length);
    assert.deepEqual((await fleet.stored(`ledger:${room}`)).state.tokens, tokensOf(log));
  }
  await checkServersAndTasks(t, fleet, servers);
  checkFormats(t, fleet);
  return played;
}

test("every result and every view of thousands of calls match the store, through kills, moves and a slow store", { timeout: 300_000 }, async (t) => {
  for (const { page, log } of await playThroughFaults(t, { isOptimistic: false })) {
    page.checkCommittedViews(log);
    if (page.done) page.checkCommittedPeeks(log);
  }
});

test("in optimistic rooms, results are exact and views converge, through kills, moves and a slow store", { timeout: 300_000 }, async (t) => {
  const played = await playThroughFaults(t, { isOptimistic: true });
  for (const { page, log } of played) assert.deepEqual(page.handle.state, { ...page.viewOf(log), tokens: tokensOf(log) });
  assert.ok(played.some(({ page, log }) => page.sawLostRoll(log)), "no crash took back a view, so none was ahead of the store");
});
