// Starts, meters and stops the server processes of one target. It reads /proc, so it needs Linux.

import { execFileSync, spawn } from "node:child_process";
import { chmodSync, mkdtempSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
/** @import { ChildProcess, SpawnOptions } from "node:child_process" */

const MICROS_PER_TICK = 10_000;
const WAIT_MS = 60_000;
const MAX_LOG = 4000;
/** Processes are quiet if they use at most one tick in this time. */
const QUIET_MS = 200;
const MAX_SETTLE_MS = 3000;

/** The directory for all data of this run. PostgreSQL's user must be able to enter it. */
const SCRATCH = mkdtempSync(join(tmpdir(), "trunkline-durable-"));
chmodSync(SCRATCH, 0o755);

/** @type {Set<Processes>} */
const running = new Set();
process.on("exit", () => {
  for (const processes of running) processes.kill();
  rmSync(SCRATCH, { recursive: true, maxRetries: 5 });
});
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));

/** Returns all live processes. A process's CPU time includes that of its children that have exited. */
function listProcesses() {
  return readdirSync("/proc").filter(Number).flatMap((pid) => {
    try {
      const [state, parent, ...rest] = readFileSync(`/proc/${pid}/stat`, "utf8").replace(/^.*\) /s, "").split(" ");
      const ticks = rest.slice(9, 13).reduce((sum, field) => sum + Number(field), 0);
      return state === "Z" ? [] : [{ pid: Number(pid), parent: Number(parent), micros: ticks * MICROS_PER_TICK }];
    } catch {
      return []; // it has just exited
    }
  });
}

/** @param {number | undefined} root @param {ReturnType<typeof listProcesses>} all @returns {typeof all} */
const descendantsOf = (root, all) => all.filter(({ parent }) => parent === root).flatMap((one) => [one, ...descendantsOf(one.pid, all)]);

export class Processes {
  directory = mkdtempSync(join(SCRATCH, "target-"));
  /** The end of the processes' output. */
  log = "";
  /** What `stop` does before it kills the processes, last first. @type {(() => unknown)[]} */
  cleanups = [];
  /** Background work that `settle` brings forward. @type {(() => unknown)[]} */
  maintenance = [];
  /** @type {{ name: string, childrenName: string, child: ChildProcess }[]} */
  #started = [];

  constructor() {
    chmodSync(this.directory, 0o755);
    running.add(this);
  }

  /**
   * Starts a program without this process's environment, whose proxies and settings could redirect it.
   * @param {string} name @param {string} program @param {string[]} args
   * @param {SpawnOptions & { childrenName?: string }} [options] `childrenName` reports the CPU time of its children separately
   */
  start(name, program, args, { childrenName = name, env, ...options } = {}) {
    const child = spawn(program, args, { cwd: this.directory, ...options, env: { PATH: process.env.PATH, HOME: this.directory, ...env } });
    const append = (/** @type {unknown} */ text) => this.log = (this.log + text).slice(-MAX_LOG);
    child.on("error", append);
    for (const stream of [child.stdout, child.stderr]) stream?.on("data", append);
    this.#started.push({ name, childrenName, child });
    return child;
  }

  /**
   * Returns the first truthy result of a condition, which may throw until then.
   * @template T @param {string} what @param {() => T} condition @returns {Promise<NonNullable<Awaited<T>>>}
   */
  async waitFor(what, condition) {
    for (const deadline = Date.now() + WAIT_MS; Date.now() < deadline; await sleep(20)) {
      const result = await Promise.resolve().then(condition).catch(() => undefined);
      if (result) return /** @type {any} */ (result);
      const exited = this.#started.find(({ child }) => (child.exitCode ?? child.signalCode) !== null);
      if (exited) throw new Error(`wait for ${what}: ${exited.name} exited`);
    }
    throw new Error(`wait for ${what}: timed out`);
  }

  /** Returns the CPU microseconds so far, by name. */
  cpu() {
    /** @type {Record<string, number>} */
    const usage = {}, all = listProcesses();
    for (const { name, childrenName, child } of this.#started) {
      usage[name] = all.find(({ pid }) => pid === child.pid)?.micros ?? NaN;
      for (const { micros } of descendantsOf(child.pid, all)) usage[childrenName] = (usage[childrenName] ?? 0) + micros;
    }
    return usage;
  }

  totalCPU() {
    return Object.values(this.cpu()).reduce((sum, micros) => sum + micros, 0);
  }

  /** Finishes the background work of a sample, which would otherwise disturb the next one. */
  async settle() {
    for (const task of this.maintenance) await task();
    for (const deadline = Date.now() + MAX_SETTLE_MS; Date.now() < deadline;) {
      const before = this.totalCPU();
      await sleep(QUIET_MS);
      if (this.totalCPU() - before <= MICROS_PER_TICK) break;
    }
    execFileSync("sync", ["--file-system", SCRATCH]);
  }

  /** Kills the processes and their descendants, and returns their IDs. */
  kill() {
    const all = listProcesses(), live = this.#started.map(({ child }) => child).filter((child) => (child.exitCode ?? child.signalCode) === null);
    const pids = live.flatMap(({ pid }) => pid ? [pid, ...descendantsOf(pid, all).map((one) => one.pid)] : []);
    for (const pid of pids) {
      try {
        process.kill(pid, "SIGKILL");
      } catch {
        // it has just exited
      }
    }
    return pids;
  }

  async stop() {
    if (!running.has(this)) return;
    for (const cleanup of this.cleanups.toReversed()) await cleanup();
    const pids = this.kill();
    while (listProcesses().some(({ pid }) => pids.includes(pid))) await sleep(10);
    running.delete(this);
    rmSync(this.directory, { recursive: true });
  }
}

/** Runs a function with processes of its own. Their output goes to stderr if it fails. @template T @param {(processes: Processes) => Promise<T>} use */
export async function withProcesses(use) {
  const processes = new Processes();
  try {
    return await use(processes);
  } catch (error) {
    console.error(processes.log);
    throw error;
  } finally {
    await processes.stop();
  }
}
