import { format, inspect } from "node:util";
import { ESSENTIAL, FakeTimersError, checkTimers, realNow, realTimeout, stoppedTimers } from "./timers.js";
/** @import { Failure } from "../room/failures.js" */

/** @typedef {{ handler: Failure["handler"] | "release", room: string, error: unknown }} HandlerFailure */

/** How many lines of each section, and how many characters of each message, a transcript shows. */
const SHOWN_LINES = 50, SHOWN_CHARACTERS = 500;
/** After a wait has lasted this long, the journal checks whether fake timers have stopped the backend. */
const SUSPICIOUS_MS = 100;

/** Returns a text in quotes, on one line, with control characters escaped, and cut after SHOWN_CHARACTERS. @param {string} text */
export const quote = (text) => inspect(text, { maxStringLength: SHOWN_CHARACTERS, breakLength: Infinity });

/** Keeps one test's transcript and its handlers' failures, and lets the test wait for a condition with a timeout. */
export class Journal {
  /** @type {HandlerFailure[]} */
  failures = [];
  /** @type {{ title: string, lines: string[] }[]} */
  #sections = [];
  #backend = this.section("the backend");
  /** The checks of the pending waits. @type {Set<() => void>} */
  #waits = new Set();
  /** @type {Error | undefined} */
  #fatal;
  #timeout;
  #allowFailures;
  #started = realNow();

  /** @param {number} timeout @param {boolean} allowFailures */
  constructor(timeout, allowFailures) {
    this.#timeout = timeout;
    this.#allowFailures = allowFailures;
  }

  /** Adds a section to the transcript. It returns a function that adds a timed line to it and calls `changed`. @param {string} title */
  section(title) {
    /** @type {string[]} */
    const lines = [];
    this.#sections.push({ title, lines });
    return (/** @type {string} */ line) => {
      lines.push(`${String(realNow() - this.#started).padStart(6)} ms  ${line}`);
      this.changed();
    };
  }

  /** Adds a line to the backend's section. @param {unknown[]} parts as for console.log */
  log(...parts) {
    this.#backend(format(...parts));
  }

  /**
   * Adds a handler's exception to `failures` and the transcript. Unless `allowFailures` is set, the first one fails all waits and the test.
   * @param {HandlerFailure} failure
   */
  handlerFailed(failure) {
    const { handler, room, error } = failure;
    const problem = `exception in ${handler} of room ${quote(room)}: ${error instanceof Error ? error.message : inspect(error)}`;
    this.failures.push(failure);
    if (!this.#allowFailures) this.#fatal ??= new Error(problem, { cause: error });
    this.log("%s", problem);
  }

  throwIfFailed() {
    if (this.#fatal) throw this.#fatal;
  }

  /** Checks the conditions of all pending waits again. Call it after any change that a wait may depend on. */
  changed() {
    for (const check of this.#waits) check();
  }

  /**
   * Resolves when a condition is true. It rejects after the timeout, or as soon as a handler has failed or fake timers have
   * stopped the backend.
   * @param {string} what completes "waiting for" @param {() => unknown} condition
   */
  async until(what, condition) {
    let check = () => {};
    let stopWatch = () => {};
    const timedOut = new Error(`timed out after ${this.#timeout} ms waiting for ${what}`); // its stack has the test's line

    try {
      await new Promise((resolve, reject) => {
        stopWatch = this.#watch(timedOut, reject);
        check = () => {
          try {
            this.throwIfFailed();
            if (!condition()) return;
            resolve(null);
          } catch (error) {
            reject(error);
          }
          this.#waits.delete(check);
        };
        this.#waits.add(check);
        check();
      });
    } finally {
      this.#waits.delete(check);
      stopWatch();
    }
  }

  /**
   * Starts two timers for a wait, and returns a function that cancels them. One calls `fail` at the timeout, and the other after
   * SUSPICIOUS_MS if fake timers have stopped the backend.
   * @param {Error} timedOut @param {(error: Error) => void} fail
   */
  #watch(timedOut, fail) {
    const timeOut = async () => {
      const stopped = await stoppedTimers();
      fail(stopped.length ? new FakeTimersError(`${timedOut.message}, while fake timers have stopped ${stopped.join(", ")}`) : timedOut);
    };
    const cancels = [realTimeout(timeOut, this.#timeout), realTimeout(() => checkTimers(ESSENTIAL).catch(fail), SUSPICIOUS_MS)];
    return () => cancels.forEach((cancel) => cancel());
  }

  /**
   * Waits for a promise, and returns its result. Like `until`, it rejects at the timeout, or if a handler fails.
   * @template T @param {string} what @param {Promise<T>} work
   */
  async result(what, work) {
    let settled = false;
    void Promise.allSettled([work]).then(() => {
      settled = true;
      this.changed();
    });
    await this.until(what, () => settled);
    return work;
  }

  /** Returns the last SHOWN_LINES lines of what the backend has logged, and of what each player has sent and received, as one text. */
  transcript() {
    return this.#sections.flatMap(({ title, lines }) => {
      const omitted = lines.length > SHOWN_LINES ? [`  (${lines.length - SHOWN_LINES} earlier lines)`] : [];
      return [`${title}:`, ...omitted, ...lines.slice(-SHOWN_LINES)];
    }).join("\n");
  }
}
