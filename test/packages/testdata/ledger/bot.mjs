import { setTimeout as sleep } from "node:timers/promises";

const RETRY_MS = 1000, LOGGED_WAIT_MS = 5000;

/** Runs its jobs one at a time, and records waits and problems. A subclass has `call`, which makes one call, and `leave`. */
export class Bot {
  acknowledged = 0;
  reconnections = 0;
  problems = new Set();
  #queue = Promise.resolve();
  #longestWaits = { call: 0, join: 0, search: 0 };
  #wait;

  constructor(name) { this.name = name; }

  report(problem) {
    if (!this.problems.has(problem)) console.error(new Date(), this.name, problem);
    this.problems.add(problem);
  }

  /** Forgets and returns the problems that an outage explains. */
  excuseOutage() {
    const excused = [...this.problems].filter((problem) => /^(failed|closed):/.test(problem));
    for (const problem of excused) this.problems.delete(problem);
    return excused;
  }

  enqueue(job) { return this.#queue = this.#queue.then(job); }

  /** Resolves once a new call has been acknowledged. */
  step() {
    return this.enqueue(async () => {
      for (;;) {
        try {
          await this.call();
          return void this.acknowledged++;
        } catch (error) {
          this.report(`failed: ${error.message}`);
          await this.leave();
          await sleep(RETRY_MS); // backoff
        }
      }
    });
  }

  async run(intervalMs) {
    for (;;) {
      await sleep(intervalMs); // sets the load
      await this.step();
    }
  }

  /** Awaits a "call", a "join" or a "search", and measures the wait. */
  async timed(promise, type = "call") {
    this.#wait = { type, since: performance.now() };
    try {
      return await promise;
    } finally {
      const ms = this.#noteWait();
      if (ms > LOGGED_WAIT_MS) console.error(new Date(), this.name, `waited ${Math.round(ms)} ms for a ${type}`);
      this.#wait = undefined;
    }
  }

  /** Returns the longest wait of each type since the last time, including an unfinished one. */
  takeLongestWaits() {
    if (this.#wait) this.#noteWait();
    const longest = this.#longestWaits;
    this.#longestWaits = { call: 0, join: 0, search: 0 };
    return longest;
  }

  #noteWait() {
    const { type, since } = this.#wait, ms = performance.now() - since;
    this.#longestWaits[type] = Math.max(this.#longestWaits[type], Math.round(ms));
    return ms;
  }

  /** Counts the room's reconnections, and reports it if anything but the bot closes it. */
  watch(kind, room, isExpected = () => false) {
    let status;
    room.subscribe(() => {
      if (room.status === "reconnecting" && status === "connected") this.reconnections++;
      status = room.status;
      if (room.status === "closed" && room.error && !isExpected()) this.report(`closed: ${kind}:${room.id}: ${room.error.message}`);
    });
    return room;
  }
}
