// A test runner's fake timers also stop the backend, which shares the test's process. This file lets the kit notice that and say so.
// It judges timers by whether they fire, so that it needs to know no runner, and accepts spies and fake timers that advance by themselves.

import { syncBuiltinESMExports } from "node:module";
import timers, { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { runInNewContext } from "node:vm";
import { MessageChannel } from "node:worker_threads";

/** The names, as in PROBES, of the timer functions that must not be faked during any step of a test. */
export const ESSENTIAL = ["setImmediate", "process.nextTick", "queueMicrotask", "node:timers/promises"];

/** A timer counts as stopped if it has not fired after two pauses of this length. Real timers get their turn between the two. */
const PAUSE_MS = 100;
/** The difference between clocks that a node allows for in a token. */
const LEEWAY_SECONDS = 30;

/**
 * A probe for each kind of timer, by name. Each starts a timer that is due at once, and may return a function that clears it.
 * @type {Record<string, (fire: () => void) => unknown>}
 */
const PROBES = {
  "setTimeout": (fire) => clearTimeout.bind(null, setTimeout(fire, 1)),
  "setInterval": (fire) => clearInterval.bind(null, setInterval(fire, 1)),
  "setImmediate": (fire) => clearImmediate.bind(null, setImmediate(fire)),
  "process.nextTick": (fire) => process.nextTick(fire),
  "queueMicrotask": (fire) => queueMicrotask(fire),
  "node:timers/promises": (fire) => nextTurn().then(fire),
};

/** The real `Date.now`, taken from a new context, which no test runner has replaced. @type {() => number} */
export const realNow = runInNewContext("Date.now");

/**
 * Works like setTimeout, but no runner replaces it, and it does not keep the process alive. It returns a function that cancels the call.
 * @param {() => void} action @param {number} ms
 */
export function realTimeout(action, ms) {
  const cell = new Int32Array(new SharedArrayBuffer(4));
  let isCancelled = false;
  void Promise.resolve(Atomics.waitAsync(cell, 0, 0, ms).value).then(() => isCancelled || action());
  return () => {
    isCancelled = true;
    Atomics.notify(cell, 0);
  };
}

/** @param {number} ms @returns {Promise<void>} */
export function realSleep(ms) {
  return new Promise((resolve) => realTimeout(resolve, ms));
}

/**
 * Starts a timer of each named kind, or of all kinds, and returns the names of those that have not fired after two PAUSE_MS.
 * @param {string[]} [names]
 */
export async function stoppedTimers(names = Object.keys(PROBES)) {
  const stopped = new Set(names), keepAlive = new MessageChannel().port1.on("message", () => {});
  /** @type {unknown[]} */
  const clears = [];
  const fired = names.map((name) => new Promise((resolve) => clears.push(PROBES[name](() => resolve(stopped.delete(name))))));
  await Promise.race([Promise.all(fired), realSleep(PAUSE_MS).then(() => realSleep(PAUSE_MS))]);

  keepAlive.close();
  for (const clear of clears) if (typeof clear === "function") clear();
  return [...stopped];
}

/** The error of a test whose fake timers keep the backend from running. */
export class FakeTimersError extends Error {
  /** @param {string} problem */
  constructor(problem) {
    super(`${problem}. The test's backend needs real timers, so turn the fake ones off in tests that call startApp. `
      + "To move time, use app.tick and app.fireAlarm");
  }
}

/** Probes the named kinds of timers, and throws a FakeTimersError if one does not fire. @param {string[]} names */
export async function checkTimers(names) {
  const stopped = await stoppedTimers(names);
  if (stopped.length) throw new FakeTimersError(`fake timers have stopped ${stopped.join(", ")}`);
}

/**
 * Points the SDK's timer imports at the real timers if those are back, and then throws if fake timers would keep a backend from starting.
 * That includes setInterval, for the heartbeats that renew its lease.
 */
export async function checkTimersForStart() {
  // If the real timers work, update the SDK's imports to them. Those imports keep the fake timers that were on when the SDK was loaded,
  // even after the runner has restored the real ones.
  if (nextTurn !== timers.setImmediate || sleep !== timers.setTimeout) {
    const stopped = await stoppedTimers(["setImmediate", "setTimeout"]);
    if (!stopped.length) syncBuiltinESMExports();
  }
  await checkTimers([...ESSENTIAL, "setInterval"]);
}

/**
 * Returns a function that turns off any mock timers of node:test that were turned on after this call. The mocked functions cannot clear a
 * backend's real timers, which would then keep the process alive. Other runners end their processes themselves.
 * @param {object} t the test's context
 */
export function mockTimersUndo(t) {
  const before = [clearTimeout, clearInterval];
  return async () => {
    if (before[0] === clearTimeout && before[1] === clearInterval) return;
    for (const { mock } of [/** @type {typeof import("node:test")} */ (t), await import("node:test")]) mock?.timers?.reset();
  };
}

/** Throws if a node would refuse a new token because Date is faked. @param {number} lifetime the token's, in seconds */
export function checkDate(lifetime) {
  const ahead = (Date.now() - realNow()) / 1000;
  if (ahead < LEEWAY_SECONDS && -ahead < lifetime + LEEWAY_SECONDS) return;
  throw new FakeTimersError(`fake timers have set Date to ${new Date().toISOString()}, so the node would refuse the test's tokens`);
}
