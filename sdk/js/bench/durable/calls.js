// Measures durable calls per second. Each room has one client with one call in flight.
//
// A row's servers keep running between its rounds, because a JIT compiler needs longer to warm up than a sample lasts. Each sample
// reports the CPU time of the idle servers, to show that they did not disturb it.

import { median, printTable, quantile, show, summarize } from "../tables.js";
import { Caller, WrongResult, orTimeout } from "./caller.js";
import { Processes } from "./processes.js";
/** @import { Target } from "./targets.js" */

/** @typedef {{ name: string, label: string, rooms: number, items: number }} Row */
/** @typedef {{ binary: string, rounds: number, warmup: number, duration: number }} CallSettings */
/**
 * @typedef {object} Sample
 * @property {number} rate calls per second
 * @property {number} p50 in milliseconds
 * @property {number} p99
 * @property {Record<string, number>} cpu microseconds per call, by process
 * @property {number} idle the share of one core that the other targets used
 */
/** @typedef {{ target: Target, samples: Sample[], failure?: string }} Cell */
/** @typedef {{ row: Row, cells: Cell[] }} Result */

/** @type {Row[]} */
export const ROWS = [
  { name: "100x1KB", label: "100 rooms of 1 KB", rooms: 100, items: 10 },
  { name: "1x1KB", label: "1 room of 1 KB", rooms: 1, items: 10 },
  { name: "20x100KB", label: "20 rooms of 100 KB", rooms: 20, items: 1000 },
  { name: "4x1MB", label: "4 rooms of 1 MB", rooms: 4, items: 10_000 },
];
const CONCURRENT_JOINS = 20;
/** The share of a sample's duration for which calls run before it, to refill the caches after a pause. */
const LEAD_IN = 0.2;

/** One target's servers and clients for one row. */
class Contestant {
  processes = new Processes();
  /** @type {Caller[]} */
  #callers = [];

  /** @param {Cell} cell */
  constructor(cell) {
    this.cell = cell;
  }

  /** @param {Row} row @param {CallSettings} settings */
  async start({ rooms, items }, { binary, warmup }) {
    const join = await this.cell.target.start(this.processes, { binary, items }), callers = this.#callers;
    while (callers.length < rooms) {
      const joins = Array.from({ length: Math.min(CONCURRENT_JOINS, rooms - callers.length) }, (_, i) => join(`room${callers.length + i}`));
      for (const hit of await orTimeout("a join", 0, Promise.all(joins))) callers.push(new Caller(hit, items));
    }
    await this.#callFor(warmup);
    return "warmed up";
  }

  /** @param {number} duration @param {Contestant[]} others */
  async takeSample(duration, others) {
    const idleCPU = () => others.reduce((sum, { processes }) => sum + processes.totalCPU(), 0);
    await this.#callFor(duration * LEAD_IN);
    const idleBefore = idleCPU(), before = this.#cpu(), start = performance.now(), latencies = await this.#callFor(duration);
    const elapsed = performance.now() - start, rate = latencies.length / elapsed * 1000;
    const cpu = Object.fromEntries(Object.entries(this.#cpu()).map(([name, micros]) => [name, (micros - before[name]) / latencies.length]));
    const idle = (idleCPU() - idleBefore) / elapsed / 1000;
    this.cell.samples.push({ rate, p50: quantile(latencies, 0.5), p99: quantile(latencies, 0.99), cpu, idle });
    return `${show(rate)} calls/s`;
  }

  /**
   * Runs a step, and logs its outcome. If a peer fails other than with a wrong result, its cell gets the reason, and the others continue.
   * @param {string} title @param {() => Promise<string>} step
   */
  async attempt(title, step) {
    const { cell, processes } = this;
    if (cell.failure) return;
    try {
      console.error(`${title}, ${cell.target.label}: ${await step()}`);
      await processes.settle();
    } catch (error) {
      console.error(`${title}, ${cell.target.label}: ${error}\n${processes.log}`);
      if (!cell.target.isPeer || error instanceof WrongResult) throw error;
      cell.failure = String(Object(error).message || error).replace(/\s+/g, " ");
      await processes.stop();
    }
  }

  /** @param {number} ms */
  async #callFor(ms) {
    const end = performance.now() + ms;
    return (await orTimeout("a call", ms, Promise.all(this.#callers.map((caller) => caller.callUntil(end))))).flat();
  }

  /** @returns {Record<string, number>} */
  #cpu() {
    const servers = this.processes.cpu(), { user, system } = process.cpuUsage();
    return { ...servers, clients: user + system };
  }
}

/** @param {Row} row @param {Target[]} targets @param {CallSettings} settings @returns {Promise<Result>} */
export async function measureRow(row, targets, settings) {
  const all = targets.map((target) => new Contestant({ target, samples: [] }));
  try {
    for (const one of all) await one.attempt(row.label, () => one.start(row, settings));
    for (let round = 1; round <= settings.rounds; round++) {
      for (const one of round % 2 ? all : all.toReversed()) {
        const others = all.filter((other) => other !== one && !other.cell.failure);
        await one.attempt(`${row.label}, round ${round} of ${settings.rounds}`, () => one.takeSample(settings.duration, others));
      }
    }
  } finally {
    for (const { processes } of all) await processes.stop();
  }
  return { row, cells: all.map(({ cell }) => cell) };
}

/** @param {Result[]} results */
export function printCalls(results) {
  const ratesOf = (/** @type {Cell} */ { samples }) => samples.map(({ rate }) => rate);
  printTable(["calls/s", ...results[0].cells.map(({ target }) => target.label)], results.map(({ row, cells }) => [
    row.label, ...cells.map((cell) => cell.failure ? `failed: ${cell.failure}` : summarize(ratesOf(cell))),
  ]));

  const [first, ...others] = results[0].cells.map(({ target }) => target.label);
  if (others.length) {
    printTable([`${first}, divided by`, ...others], results.map(({ row, cells: [ours, ...rest] }) => [
      row.label, ...rest.map((cell) => ours.failure || cell.failure ? "" : summarize(ratesOf(cell).map((rate, round) => ours.samples[round].rate / rate))),
    ]));
  }

  printTable(["rooms", "server", "p50 ms", "p99 ms", "CPU µs per call", "idle servers, % of a core"], results.flatMap(({ row, cells }) => {
    return cells.filter(({ failure }) => !failure).map(({ target, samples }) => [
      row.label,
      target.label,
      summarize(samples.map(({ p50 }) => p50)),
      summarize(samples.map(({ p99 }) => p99)),
      Object.keys(samples[0].cpu).map((name) => `${name} ${show(median(samples.map(({ cpu }) => cpu[name])))}`).join("; "),
      summarize(samples.map(({ idle }) => Math.round(idle * 100))),
    ]);
  }));
}
