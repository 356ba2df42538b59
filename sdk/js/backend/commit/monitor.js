// Derives a backend's health from its store. sdk/internal/commit/monitor.go has the same rules and times.

import { randomUUID } from "node:crypto";
import { GenerationGuard, RewoundError } from "./generation.js";
import { FAILED, HANG_AFTER_MS, HangError, StoreHealth } from "./health.js";
import { StoreIdentity, intactEpoch } from "./identity.js";
import { WRITE_PROBE_ROOM, WriteProbe } from "./probe.js";
import { allowPeeks, createAndPeek, listAndPeek } from "../store/peek.js";
import { ID_FOLDER, alongside } from "../store/store.js";
/** @import { Log } from "../backend.js" */
/** @import { CallKind } from "./health.js" */
/** @import { CheckedBucket } from "./identity.js" */
/** @import { Extras } from "../store/peek.js" */
/** @import { Bucket } from "../store/store.js" */

export { DEGRADED, FAILED } from "./health.js";

/**
 * A pending call that a check has made. It counts as making progress when a room's call succeeds that is of the same kind, or that
 * began earlier and was therefore ahead in the queue for a connection.
 * @typedef {{ kind: CallKind, start: number, progressAt: number, silentMs: number }} CheckCall
 */

/** @typedef {{ ended: Promise<void>, end(): void, fail(error: Error): void }} Hold a time during which the rooms' calls wait */

/** The pause between two checks, and the age at which a room's call counts as slow. */
const CHECK_INTERVAL_MS = 1000;
/** Timer steps count the time for which a check has hung, so a blocked event loop is no hang. */
const HANG_STEP_MS = 250;
/** A room's call to the store times out after HUNG_CALL_MS if a check has failed meanwhile, and otherwise after MAX_CALL_MS. */
const HUNG_CALL_MS = 10_000, MAX_CALL_MS = 60_000;

/** The error for a check that has failed or timed out while the store still serves the rooms' calls. It leaves the health unchanged. */
class BusyError extends Error {}

/**
 * Wraps the bucket of a backend's rooms. Only the monitor's own checks can mark the store as failed, because a room's call may fail for
 * a reason that is specific to that room. A room's successful call does count as evidence that the store works.
 *
 * A check reads the store's ID. It also writes a file if a room's call has failed or is slow, so a store that works is not charged for
 * writes. A healthy backend without rooms makes no checks, so that its database can sleep.
 * @implements {Bucket}
 */
export class StoreMonitor {
  /** The last time at which a room's commit succeeded after the bucket had rejected it. The rooms set this field. */
  retryWorkedAt = -Infinity;
  /** Whether a room has written, or tried to, since StoreOwnership cleared this. */
  hasCommitted = false;
  /** Whether the store is foreign or outdated. StoreOwnership sets this field. */
  isRejected = false;
  #bucket;
  #log;
  #health;
  #probe = new WriteProbe();
  /** The object that checks whether the bucket is still the same store, or undefined before `run`. @type {StoreIdentity | undefined} */
  #identity;
  /** Whether a room's call has failed or is slow, and no room has written since. */
  #mustWrite = false;
  #endPause = () => {};
  /** The number of calls that checks have made and that have not returned. */
  #hungChecks = 0;
  /** When a room's call last succeeded, for each kind of call. @type {Map<CallKind, number>} */
  #succeededAt = new Map();
  /** @type {CheckCall | undefined} */
  #waiting;
  /**
   * The name of the file that checks write. They reuse it until one has deleted it, so that a failing store does not fill up.
   * @type {string | undefined}
   */
  #checkFile;
  /** The bucket's errors, with the call that has thrown them. @type {WeakMap<object, CallKind | undefined>} */
  #errors = new WeakMap();
  /** What the rooms' calls wait for. It stays if it rejects. @type {Hold | undefined} */
  #hold;

  /** @param {Bucket} bucket @param {Log} log */
  constructor(bucket, log) {
    this.#bucket = bucket;
    this.#log = log;
    this.#health = new StoreHealth(log);
    this.location = bucket.location;

    const forRooms = this.#watched((kind, call) => this.#watchRoomCall(kind, call));
    /** @type {Bucket["create"]} */
    this.create = (folder, name, data) => forRooms.create(folder, name, data).finally(() => this.#noteWrite(folder));
    this.read = forRooms.read;
    this.list = forRooms.list;
    this.delete = forRooms.delete;
    this.folders = forRooms.folders;
    this.generation = new GenerationGuard(forRooms);
    allowPeeks(this, (...args) => this.#createAndPeek(...args), (folder) => this.#watchRoomCall("list", () => listAndPeek(bucket, folder)));
  }

  /** The special load that the backend reports to its node: DEGRADED or FAILED, or 0 while the store counts as healthy. */
  get health() {
    return this.isRejected ? FAILED : this.#health.load;
  }

  /**
   * Checks the store about every second until the signal aborts, and updates the health with each conclusive result. A check also writes a
   * file after a room's failed call, or while the store is unhealthy. Other checks are skipped while the backend has no rooms.
   * @param {number} id the store's ID at the start @param {AbortSignal} signal @param {() => boolean} hasRooms
   */
  async run(id, signal, hasRooms = () => true) {
    this.#identity = new StoreIdentity(id, this.#log);
    for (let writes = false; ;) {
      await this.#pause(writes);
      if (signal.aborted) return;

      writes = this.#mustWrite || this.#health.load !== 0;
      if (!writes && !hasRooms()) continue;
      this.#mustWrite = false;

      const start = performance.now();
      try {
        await this.#check(writes);
        this.#health.checkPassed();
      } catch (error) {
        const hasFailed = !signal.aborted && !(error instanceof BusyError);
        if (hasFailed) this.#health.checkFailed(error, performance.now() - start, this.#errors.get(Object(error)));
      }
    }
  }

  /** Makes the rooms' calls wait until `release`, because the backend may not use the store. */
  hold() {
    if (this.#hold) return;
    /** @type {Hold} */
    const hold = { ended: Promise.resolve(), end() {}, fail() {} };
    hold.ended = new Promise((end, fail) => Object.assign(hold, { end, fail }));
    hold.ended.catch((error) => this.#errors.set(error, undefined));
    this.#hold = hold;
  }

  release() {
    this.#hold?.end();
    this.#hold = undefined;
  }

  /** During a hold, makes the waiting calls and all later ones fail. @param {Error} error */
  failHeldCalls(error) {
    this.#hold?.fail(error);
  }

  /** @param {string} folder */
  #noteWrite(folder) {
    if (folder !== ID_FOLDER) this.hasCommitted = true;
  }

  /** Reports whether this monitor has seen the bucket throw an error, which a room's content has then not caused. @param {unknown} error */
  hasThrown(error) {
    return error instanceof RewoundError || this.#errors.has(Object(error));
  }

  /**
   * Throws if the bucket is no longer the store with which the backend started, or cannot be read, and then also requests an early check
   * that writes a file. Call it before opening a room.
   * @param {string} [room] @param {Buffer} [storeID] the file store/id, if it was just read
   */
  async confirmID(room, storeID) {
    await this.#identity?.confirm(this, room, storeID).catch((error) => {
      this.#checkWithWrite();
      throw error;
    });
  }

  /** Checks the store's ID and its generation concurrently, for a room that is being loaded. @param {string} room */
  async confirmLoad(room) {
    await alongside(this.confirmID(room), this.generation.check());
  }

  /**
   * Adds a room that the backend has opened after `confirmID` to the rooms by which it recognizes its store.
   * @param {string} room @param {bigint} epoch
   */
  remember(room, epoch) {
    this.#identity?.remember(room, epoch);
  }

  /**
   * Confirms the store's ID before a room's first state is written, and throws a failure as an error of the bucket. Below a mount that was
   * lost during the load, that state would look like an intact room.
   * @param {string} room @param {Buffer} [storeID] as for `confirmID`
   */
  async confirmNewRoom(room, storeID) {
    await this.confirmID(room, storeID).catch((error) => {
      this.#errors.set(Object(error), undefined);
      throw error;
    });
  }

  /**
   * Answers a node that asks which rooms the store has. It returns a copy of the list with each room's stored epoch, or 0 for a missing
   * room, and returns undefined if the store fails. An empty list, which a node of 0.8.0 may send, gets no answer.
   * WRITE_PROBE_ROOM gets the epoch 1 once the backend has written to the store.
   * @param {Uint8Array} list the payload of a Hold frame
   */
  async findRooms(list) {
    if (!list.length) return undefined;

    const answer = Buffer.from(list);
    if (answer.length === 16 && answer.readBigUInt64BE() === WRITE_PROBE_ROOM) {
      answer.writeBigUInt64BE(1n, 8);
      return await this.#probe.run(this, this.#log) ? answer : undefined;
    }

    const offsets = Array.from({ length: answer.length / 16 }, (_, i) => 16 * i);
    const fill = async (/** @type {number} */ at) => {
      const id = answer.readBigUInt64BE(at).toString(36), hasRow = answer.readBigUInt64BE(at + 8) !== 0n;
      answer.writeBigUInt64BE(await intactEpoch(this, id, !hasRow), at + 8);
    };
    return Promise.all(offsets.map(fill)).then(() => answer, () => undefined);
  }

  /**
   * Creates a file and peeks at another. The peek counts as a successful read, because rooms make no other reads in a store with peeks.
   * @param {string} folder @param {string} name @param {Buffer} data @param {string} [other] @param {Extras} [extras]
   */
  async #createAndPeek(folder, name, data, other, extras) {
    const start = performance.now();
    const creation = await this.#watchRoomCall("create", () => createAndPeek(this.#bucket, folder, name, data, other, extras))
      .finally(() => this.#noteWrite(folder));
    if (creation.peeked) this.#recordSuccess("read", start);
    return creation;
  }

  /** @param {<T>(kind: CallKind, call: () => Promise<T>) => Promise<T>} watch runs each call @returns {CheckedBucket} */
  #watched(watch) {
    const bucket = this.#bucket, folders = bucket.folders?.bind(bucket);
    return {
      create: (folder, name, data) => watch("create", () => bucket.create(folder, name, data)),
      read: (folder, name) => watch("read", () => bucket.read(folder, name)),
      list: (folder) => watch("list", () => bucket.list(folder)),
      delete: (folder, name) => watch("delete", () => bucket.delete(folder, name)),
      folders: folders && (() => watch("list", folders)),
      hasThrown: (error) => this.hasThrown(error),
    };
  }

  /**
   * Waits for CHECK_INTERVAL_MS until the next check is due. Unless the last check wrote, the pause ends early when a room's call has
   * failed or is slow. The pause grows while checks of an unhealthy store hang, because each call to a hung mount occupies a thread.
   * @param {boolean} wrote whether the last check has tried to write @returns {Promise<void>}
   */
  #pause(wrote) {
    const pauses = this.#health.load ? 1 + Math.floor(this.#hungChecks / 8) : 1;
    return new Promise((resolve) => {
      setTimeout(resolve, pauses * CHECK_INTERVAL_MS).unref();
      this.#endPause = wrote ? () => {} : resolve;
      if (this.#mustWrite) this.#endPause();
    });
  }

  #checkWithWrite() {
    this.#mustWrite = true;
    this.#endPause();
  }

  /** @param {boolean} writes */
  async #check(writes) {
    const bucket = this.#watched((kind, call) => this.#watchCheckCall(kind, call));
    await this.#identity?.confirm(bucket);
    if (!writes) return;

    await bucket.list(ID_FOLDER);
    this.#checkFile ??= `check-${randomUUID()}`;
    await bucket.create(ID_FOLDER, this.#checkFile, Buffer.from(this.#checkFile));
    await bucket.delete(ID_FOLDER, this.#checkFile);
    this.#checkFile = undefined;
  }

  /**
   * Runs a check's call, and waits for it as long as the rooms' calls make progress. It throws a HangError after HANG_AFTER_MS without such
   * progress. It throws a BusyError after MAX_CALL_MS, and instead of the call's error if the rooms' calls show that the store works.
   * @template T @param {CallKind} kind @param {() => Promise<T>} call @returns {Promise<T>}
   */
  async #watchCheckCall(kind, call) {
    const start = performance.now(), waiting = { kind, start, progressAt: start, silentMs: 0 };
    this.#waiting = waiting;

    let timer;
    /** @type {Promise<never>} */
    const hung = new Promise((_, reject) => {
      timer = setInterval(() => {
        waiting.silentMs += HANG_STEP_MS;
        if (waiting.silentMs >= HANG_AFTER_MS) reject(new HangError());
        else if (performance.now() - start >= MAX_CALL_MS) reject(new BusyError()); // its connection may be dead, while the others work
      }, HANG_STEP_MS).unref();
    });

    this.#hungChecks++;
    const result = Promise.resolve().then(call).finally(() => this.#hungChecks--);
    try {
      return await Promise.race([result, hung]);
    } catch (cause) {
      const error = !(cause instanceof HangError) && this.#isExcused(waiting) ? new BusyError() : toError(cause);
      this.#errors.set(error, kind);
      throw error;
    } finally {
      clearInterval(timer);
    }
  }

  /**
   * Reports whether a check's error must be ignored: a room's call of the same kind has just succeeded, or the check's call was waiting
   * in a queue, where it may time out.
   * @param {CheckCall} call
   */
  #isExcused({ kind, start, progressAt }) {
    return performance.now() - (this.#succeededAt.get(kind) ?? -Infinity) < CHECK_INTERVAL_MS || progressAt - start >= CHECK_INTERVAL_MS;
  }

  /**
   * Runs a room's call and returns its result, which counts as evidence that the store works. If the call is slow or fails, it requests a
   * check that writes. It throws the call's error, or a HangError after MAX_CALL_MS, or after HUNG_CALL_MS if a check has failed meanwhile.
   * A Writer expects that a hung call may still take effect.
   * @template T @param {CallKind} kind @param {() => Promise<T>} call @returns {Promise<T>}
   */
  async #watchRoomCall(kind, call) {
    while (this.#hold) await this.#hold.ended;
    const start = performance.now(), { failedChecks } = this.#health;

    let timer;
    /** @type {Promise<never>} */
    const hung = new Promise((_, reject) => {
      timer = setInterval(() => {
        this.#checkWithWrite();
        const limit = this.#health.failedChecks > failedChecks ? HUNG_CALL_MS : MAX_CALL_MS;
        if (performance.now() - start >= limit) reject(new HangError());
      }, CHECK_INTERVAL_MS).unref();
    });

    try {
      const result = await Promise.race([call(), hung]);
      this.#recordSuccess(kind, start);
      return result;
    } catch (cause) {
      const error = toError(cause);
      this.#checkWithWrite();
      this.#errors.set(error, kind);
      throw error;
    } finally {
      clearInterval(timer);
    }
  }

  /** @param {CallKind} kind @param {number} start */
  #recordSuccess(kind, start) {
    const waiting = this.#waiting, now = performance.now();
    if (kind === "create") this.#mustWrite = false;
    this.#health.callSucceeded(kind);
    this.#succeededAt.set(kind, now);

    if (!waiting || waiting.kind !== kind && start > waiting.start) return;
    waiting.progressAt = now;
    waiting.silentMs = 0;
  }
}

/** Turns what a bucket has thrown into an object, because a string cannot be the key of a WeakMap. @param {unknown} thrown @returns {object} */
const toError = (thrown) => typeof thrown === "object" && thrown ? thrown : new Error(String(thrown));
