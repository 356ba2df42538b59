// Batches the bucket calls of many rooms into shared PostgreSQL statements. sdk/store/postgres_batch.go has the same rules.

import { setImmediate as nextTurn } from "node:timers/promises";
import { MAX_BATCH_BYTES, isWrite, writesOf } from "./postgres-calls.js";
/** @import { Answer, Call, CallRunner } from "./postgres-calls.js" */

/** @typedef {{ call: Call, resolve(answer: Answer): void, reject(error: unknown): void }} Member a call that waits for its answer */

const MAX_BATCH_CALLS = 100;
/** The size above which a new file gets a statement of its own, so that small rooms do not wait for its upload. */
const MAX_SHARED_FILE = 128 << 10;
/** The number of parts into which a batch is split for another try, after the server has refused it. */
const BATCH_PARTS = 10;

/**
 * Groups calls into batches, each of which is one round trip with one kind of call. A batch accepts further calls, up to its limits,
 * while it waits for a connection, so many rooms need few statements.
 */
export class Batches {
  #runner;
  #inTurn;
  /** The batches that still take calls: at most one of each kind. @type {Map<string, Member[]>} */
  #open = new Map();

  /** @param {CallRunner} runner @param {<T>(use: () => Promise<T>) => Promise<T>} inTurn calls `use` when the pool has a connection for it */
  constructor(runner, inTurn) {
    this.#runner = runner;
    this.#inTurn = inTurn;
  }

  /**
   * Runs a bucket call in a batch with others, and returns its Answer. A create of more than MAX_SHARED_FILE gets a
   * statement of its own, and a read whose file is too large for the batch is repeated in one.
   * @param {Call} call
   */
  async run(call) {
    if (sizeOf(call) <= MAX_SHARED_FILE) {
      /** @type {Answer} */
      const shared = await new Promise((resolve, reject) => this.#join({ call, resolve, reject }));
      if (!shared.tooLarge) return shared;
    }

    const [alone] = await this.#inTurn(() => this.#runner.execute([call]));
    return alone;
  }

  /** @param {Member} member */
  #join(member) {
    const open = this.#open.get(kindOf(member.call));
    if (open && accepts(open, member.call)) return void open.push(member);

    const batch = [member];
    this.#open.set(kindOf(member.call), batch);
    nextTurn().then(() => this.#send(batch));
  }

  /** @param {Member[]} batch */
  #close(batch) {
    const kind = kindOf(batch[0].call);
    if (this.#open.get(kind) === batch) this.#open.delete(kind);
  }

  /** @param {Member[]} batch */
  async #send(batch) {
    try {
      const answers = await this.#inTurn(() => {
        this.#close(batch);
        return this.#runner.execute(batch.map(({ call }) => call));
      });
      batch.forEach((member, i) => member.resolve(answers[i]));
    } catch (error) {
      this.#close(batch);
      if (batch.length === 1 || !mayBeOneCallsFault(error)) return batch.forEach((member) => member.reject(error));

      // Repeat the batch in parts, so that a single bad call does not fail the others.
      const size = Math.ceil(batch.length / BATCH_PARTS);
      for (let i = 0; i < batch.length; i += size) this.#send(batch.slice(i, i + size));
    }
  }
}

/** A server may log a script's values, so other writes must not share it. @param {Call} call */
const kindOf = (call) => call.lookups ? "script" : isWrite(call) ? "write" : "read";

/** @param {Call} a @param {Call} b */
const shareFile = (a, b) => a.folder === b.folder && writesOf(a).some(({ name }) => writesOf(b).some((other) => other.name === name));

/** @param {Call} call */
const sizeOf = (call) => call.data?.length ?? 0;

/** @param {Member[]} batch @param {Call} call */
function accepts(batch, call) {
  if (batch.length === MAX_BATCH_CALLS) return false;
  let bytes = sizeOf(call);
  for (const { call: other } of batch) {
    if (isWrite(call) && shareFile(call, other)) return false;
    bytes += sizeOf(other);
  }
  return bytes <= MAX_BATCH_BYTES;
}

/**
 * Reports whether an error is an SQLSTATE with which a working server has rolled a statement back, so that one call may be to blame. A
 * lost connection does not count, because the statement may have taken effect. Its codes begin with 08 or 57P, or are Node's own, such
 * as EPIPE.
 * @param {unknown} error
 */
const mayBeOneCallsFault = (error) => /^(?!08|57P|E)[0-9A-Z]{5}$/.test(Object(error).code);
