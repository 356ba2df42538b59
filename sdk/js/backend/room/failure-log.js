// Lists what has recently failed in a backend's rooms, for a rollout. sdk/failure_log.go is the twin of this file.

/** @import { TracedHandler } from "../handlers.js" */

/** @typedef {{ handler: TracedHandler, source: string }} Culprit `source` is the tracked function that has failed, or "" */
/** @typedef {Culprit & { number: number, room: bigint, name: string, at: number }} Entry */

const KEEP_MS = 600_000, MAX_ENTRIES = 512;

/**
 * Names a failure, so that two backends list the same bug in the same way. A tracked function such as "match.leave" counts under the
 * handler `leave` even if `room.do` ran it, as it does for a user who has not returned after a move.
 * @param {TracedHandler} handler @returns {Culprit}
 */
export function culpritOf(handler, source = "") {
  const own = handler === "do" && /** @type {const} */ (["join", "leave"]).find((name) => source.endsWith(`.${name}`));
  return { handler: own || handler, source };
}

/** Has one entry for each room and function that has failed within KEEP_MS. When it is full, the functions share its space evenly. */
export class FailureLog {
  /** The entries of each function by room, least recent failure first. @type {Map<string, Map<bigint, Entry>>} */
  #functions = new Map();
  #size = 0;
  #lastNumber = 0;

  /** @param {bigint} room @param {string} name the room's @param {Culprit} culprit */
  add(room, name, culprit) {
    const key = `${culprit.handler} ${culprit.source}`, entries = this.#functions.get(key) ?? new Map();
    const replaced = entries.get(room) ?? this.#makeSpace(entries);
    if (replaced) entries.delete(replaced.room);
    else this.#size++;

    // A replacement inherits the number, so that a reader reaches the end of the list however many rooms keep failing.
    entries.set(room, { ...culprit, number: replaced?.number ?? ++this.#lastNumber, room, name, at: performance.now() });
    this.#functions.set(key, entries);
  }

  /** Returns the entries whose number exceeds `number`, in order. @param {number} number */
  after(number) {
    this.#expire();
    const all = [...this.#functions.values()].flatMap((entries) => [...entries.values()]);
    return all.filter((entry) => entry.number > number).sort((a, b) => a.number - b.number);
  }

  /**
   * Evicts an entry of the largest function if the log is full. If `own` already has its share, it returns the entry to replace instead.
   * @param {Map<bigint, Entry>} own
   */
  #makeSpace(own) {
    if (this.#size === MAX_ENTRIES) this.#expire();
    if (this.#size < MAX_ENTRIES) return undefined;

    const [key, largest] = [...this.#functions].reduce((a, b) => b[1].size > a[1].size ? b : a);
    if (own.size && own.size + 1 >= largest.size) return own.values().next().value;
    const [oldest] = largest.keys();
    this.#remove(key, largest, oldest);
    return undefined;
  }

  #expire() {
    const limit = performance.now() - KEEP_MS;
    for (const [key, entries] of this.#functions) {
      for (const { room, at } of entries.values()) {
        if (at > limit) break;
        this.#remove(key, entries, room);
      }
    }
  }

  /** @param {string} key @param {Map<bigint, Entry>} entries @param {bigint} room */
  #remove(key, entries, room) {
    entries.delete(room);
    this.#size--;
    if (!entries.size) this.#functions.delete(key);
  }
}
