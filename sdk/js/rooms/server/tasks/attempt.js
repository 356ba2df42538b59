// Runs one attempt of a task's work, outside its room's queue.

import { Refusal } from "../../shared/errors.js";
import { copyJSON } from "../../shared/json.js";
import { checkEvents } from "../views/publisher.js";
import { MisuseError, Run } from "../host/run.js";
/** @import { Host } from "../host/host.js" */
/** @import { Snapshot } from "../host/run.js" */
/** @import { CheckedDefinition, SavedTask } from "../task.js" */

/** `isFinal` means that another attempt would fail in the same way. @typedef {{ value: unknown } | { error: unknown, isFinal: boolean }} WorkEnd */

/** The size limit of a result as JSON, in bytes, because a blocked task saves it. */
export const MAX_RESULT = 1 << 20;

/** Publishes its events immediately, until the attempt is aborted. */
class WorkRun extends Run {
  #host;
  #signal;

  /** @param {Host} host @param {Snapshot} snapshot @param {string} name @param {AbortSignal} signal */
  constructor(host, snapshot, name, signal) {
    super(host.context, snapshot, { name, access: "work", isTask: true });
    this.#host = host;
    this.#signal = signal;
  }

  /** @override @param {object} event @param {unknown} data @param {string | undefined} user */
  emit(event, data, user) {
    super.emit(event, data, user);
    const events = this.events.splice(0);
    if (this.#signal.aborted) return;
    checkEvents(events, this.#host.settings.maxMessage);
    this.#host.publisher.notify({ events });
  }
}

/**
 * Resolves when the work ends, and never rejects.
 * @param {Host} host @param {Snapshot} snapshot a committed one @param {SavedTask} task @param {AbortSignal} signal
 * @param {CheckedDefinition} definition
 * @returns {Promise<WorkEnd>}
 */
export async function runWork(host, snapshot, { id, name, input, runs = 1 }, signal, { work }) {
  const run = new WorkRun(host, snapshot, name, signal), own = new AbortController();
  signal.addEventListener("abort", () => run.enter(() => own.abort(signal.reason))); // the work's listeners may use the room
  try {
    const start = () => run.enter(() => work?.(copyJSON(input, "input"), { id, attempt: runs, signal: own.signal }));
    return endOf(await host.room.work(`${host.kind.name}.${name}`, id, start));
  } catch (thrown) {
    const error = run.explain(thrown), hasBlocked = error instanceof Error && error.name === "BlockingError";
    return { error, isFinal: hasBlocked || error instanceof Refusal || error instanceof MisuseError };
  } finally {
    if (!signal.aborted) run.end(); // the callbacks of aborted work may still send events, which is not a mistake
  }
}

/** @param {unknown} result @returns {WorkEnd} */
function endOf(result) {
  try {
    if (result instanceof Refusal) throw result;
    const value = copyJSON(result, "result");
    if (Buffer.byteLength(JSON.stringify(value) ?? "") > MAX_RESULT) throw new RangeError("the result exceeds the limit of 1 MiB; store it elsewhere, and return its address");
    return { value };
  } catch (error) {
    return { error, isFinal: true };
  }
}
