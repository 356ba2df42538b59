import { setTimeout as sleep } from "node:timers/promises";
/** @import { TestApp } from "@trunkline/backend/testing" */
/** @import { Loaded } from "./handlers.js" */
/** @import { Host } from "./host/host.js" */
/** @import { SavedTask } from "./task.js" */

const POLL_MS = 2;

/** @param {SavedTask} task */
const isRetrying = ({ at, runs, blocked }) => at !== undefined && Boolean(runs) && !blocked;

/** Drives the tasks of a test's rooms, whether those are loaded or not. */
export class TestTasks {
  #app;
  #hosts;
  #timeout;

  /** @param {TestApp} app @param {Map<string, Host>} hosts the latest load of each room @param {number} timeout */
  constructor(app, hosts, timeout) {
    this.#app = app;
    this.#hosts = hosts;
    this.#timeout = timeout;
  }

  /** @param {string} name */
  async list(name) {
    return this.#hosts.get(name)?.record.phase === "deleted" ? [] : this.#do(name, ({ tasks }) => tasks.list());
  }

  async settle() {
    do {
      await this.#doAll(({ tasks }) => tasks.hurry(isRetrying));
      await this.#awaitNone(() => true);
    } while (this.#pending.some(isRetrying));
  }

  async timeOut() {
    await this.#doAll(({ tasks }) => tasks.timeOutAll());
    await this.#awaitNone(() => false);
  }

  /** Stops at each task's time, so that the tasks which it starts become due too. It does not wait for older work. @param {number} ms */
  async advance(ms) {
    await this.#doAll(() => {});
    const older = new Set(this.#running.map(({ id }) => id));
    let left = ms;
    do {
      const step = Math.max(Math.min(left, ...this.#pending.map(({ at = Infinity }) => at - Date.now())), 0);
      await this.#doAll(({ tasks }) => tasks.skip(step));
      await this.#awaitNone((task) => !older.has(task.id));
      left -= step;
    } while (left > 0);
  }

  get #pending() {
    return [...this.#hosts.values()].flatMap(({ record }) => record.tasks);
  }

  get #running() {
    return [...this.#hosts.values()].flatMap(({ record, tasks }) => record.tasks.filter((task) => tasks.isRunning(task)));
  }

  /** Waits until no running task matches, and that is committed. @param {(task: SavedTask) => boolean} matches */
  async #awaitNone(matches) {
    const deadline = performance.now() + this.#timeout, loaded = () => [...this.#hosts.values()].filter(({ room }) => !room.signal.aborted);
    while (this.#running.some(matches) || loaded().some(({ tasks }) => tasks.isFinishing)) {
      if (performance.now() > deadline) throw new Error(`timed out waiting for the tasks ${this.#running.filter(matches).map(({ name }) => name)}`);
      await sleep(POLL_MS, undefined, { ref: false });
    }
    await Promise.all(loaded().map(({ room }) => room.committed()));
  }

  /** Runs a function in each room that has tasks, which loads it. @param {(host: Host) => void} action */
  async #doAll(action) {
    await Promise.all([...this.#hosts].filter(([, { record }]) => record.tasks.length).map(([name]) => this.#do(name, action)));
  }

  /** @template T @param {string} name @param {(host: Host) => T} action */
  #do(name, action) {
    return this.#app.do(name, ({ data }) => action(/** @type {Loaded} */ (data).host));
  }
}
