import { setTimeout as sleep } from "node:timers/promises";
import { SurvivedErrors } from "./activity.js";
import { CloseError, isThenable, warnOnce } from "../checks.js";
import { culpritOf } from "./failure-log.js";
import { LimitedWarning } from "../pacing/limited-warning.js";
import { RecentKeys } from "../collections/recent.js";
import { FailureStreaks } from "./streaks.js";
import { TrackedFunctions } from "./tracked.js";
import { catchRejections, contain } from "./rejections.js";
import { nameInLog, traitsOf } from "../handlers.js";
/** @import { Session } from "../api.js" */
/** @import { RoomState, Task } from "./room.js" */
/** @import { Router } from "../router.js" */
/** @import { Handler } from "../handlers.js" */
/** @import { Origin } from "./blocking.js" */
/** @import { Call } from "./trace.js" */

/**
 * Tells the handler `error` which handler has thrown, and for which session.
 * @template [SessionData=any]
 * @typedef {object} Failure
 * @property {Exclude<Handler, "error" | "release" | "dryRun" | "work">} handler
 * @property {Session<SessionData>} [session] the session for which the handler ran
 * @property {string} [function] the name passed to `room.track`, if a tracked function caused the exception
 */

/** A room whose ticks throw is not released before this age, which limits how often it is reloaded. */
const MIN_ROOM_AGE_MS = 1000;
/**
 * How long after a handler's start an unhandled rejection counts as its exception. A later rejection is only logged, because it may come
 * from another room's use of a shared connection that the handler has opened.
 */
const CERTAIN_MS = 5000;
/** An unhandled rejection reloads its room only if that handler has had none within this time, as the reload may repeat the handler. */
const REJECTION_PAUSE_MS = 60_000;
/** A room logs at most this many different exceptions per interval, because any client may be able to cause ones that it survives. */
const MAX_LOGGED = 50, LOG_INTERVAL_MS = 10_000;

/** For each backend, the rooms and handlers with a recent rejection. Entries outlast a reload. @type {WeakMap<Router, RecentKeys>} */
const recentRejections = new WeakMap();

/**
 * Calls a room's handlers, and decides after an exception or an unhandled rejection whether the room goes on or is released. Its async
 * methods must run in tasks of the room.
 */
export class Failures {
  survived = new SurvivedErrors();
  /** Whether the last handler has thrown after an interruption. Its work then does not count as failed, and runs again after the reload. */
  excused = false;
  /** The last handler that the room's current task has called. @type {Origin | undefined} */
  running;
  /**
   * Whether a fault or a stop has interrupted a fetch since the last handler began. Each excused exception needs a new interruption, so no
   * work is repeated forever.
   */
  #interrupted = false;
  #room;
  #router;
  /** The rate limit of the room's log lines. It is created on first use. @type {LimitedWarning | undefined} */
  #logged;

  /** @param {RoomState} room @param {Router} router */
  constructor(room, router) {
    this.#room = room;
    this.#router = router;
    /** @type {FailureStreaks} */
    this.streaks = new FailureStreaks(room);
    /** @type {TrackedFunctions} */
    this.functions = new TrackedFunctions(room, router.slowCalls, this.streaks);
  }

  /**
   * Calls one of the application's handlers, and returns its result. A promise that the call starts, and that rejects unhandled within
   * CERTAIN_MS, counts as an exception of the handler. A later rejection is only logged.
   * @template T @param {Handler} handler @param {() => T} call @param {Session} [session] @param {Call} [input] as for a trace
   */
  call(handler, call, session, input) {
    const start = performance.now();
    this.#interrupted = false;
    this.excused = false;
    this.running = { room: this.#room, handler, input };
    return catchRejections((error, attribute) => {
      if (performance.now() - start < CERTAIN_MS) {
        attribute?.(error);
        return this.#rejected(handler, error, session);
      }
      this.#logLimited(`unhandled rejection in a promise, timer or connection that ${nameInLog(handler)} of room ${this.#room.label} has started`, error);
    }, () => this.#watch(handler, call()), this.running);
  }

  /** Reports a handler that is slow to settle, and ends its streak of failures once it succeeds. @template T @param {Handler} handler @param {T} result */
  #watch(handler, result) {
    if (!isThenable(result)) {
      this.#succeeded(handler);
      return result;
    }
    const { slowCalls } = this.#router, call = slowCalls.begin(this.#room, nameInLog(handler), true);
    // A second reaction to the promise would end the async stack trace that DeadlockCheck reads.
    return /** @type {T} */ (Promise.resolve(result).then((value) => {
      slowCalls.end(call);
      this.#succeeded(handler);
      return value;
    }, (error) => {
      slowCalls.end(call);
      throw error;
    }));
  }

  /** @param {Handler} handler */
  #succeeded(handler) {
    if (!this.streaks.isEmpty) this.streaks.succeeded(handler);
  }

  /** Counts an exception after which the room keeps running. @param {Failure["handler"]} handler @param {unknown} error */
  countSurvived(handler, error, isUnawaited = false) {
    const source = this.functions.sourceOf(error);
    this.survived.add(handler, source);
    this.#record(handler, error);
    if (!source) this.streaks.failed(handler, { isUnawaited }); // a tracked function has its own streak
  }

  /** Adds a failure to the list that a rollout reads. @param {Failure["handler"]} handler @param {unknown} error */
  #record(handler, error) {
    const { id, name, naming } = this.#room;
    this.#router.failureLog.add(id, name || naming.offered, culpritOf(handler, this.functions.sourceOf(error)));
  }

  /** @param {string} handler @param {unknown} error */
  #nameInLog(handler, error) {
    return this.functions.sourceOf(error) ?? nameInLog(handler);
  }

  /**
   * Sets `#interrupted` after a fetch of the running handler was interrupted, so that its exception does not count as a failure. Without a
   * store, a reload loses the state, so the flag stays unset if there is a handler `error` to decide.
   */
  noteInterruption() {
    this.#interrupted = Boolean(this.#room.stored) || !this.#room.handlers.error;
  }

  /** @param {Handler} handler @param {unknown} error @param {Session} [session] */
  #rejected(handler, error, session) {
    const room = this.#room;
    if (error instanceof CloseError && session) return session.close(error.code, error.message);

    this.#logLimited(`unhandled rejection in ${this.#nameInLog(handler, error)} of room ${room.label}`, error);
    if (handler === "error" || handler === "release" || handler === "dryRun" || handler === "work") return;

    if (handler === "join") session?.close(1011);
    room.enqueue(() => {
      if (room.runsHandlers) return this.#recoverFromRejection(handler, error, session);
    });
  }

  /** @param {Failure["handler"]} handler @param {unknown} error @param {Session} [session] */
  async #recoverFromRejection(handler, error, session) {
    const room = this.#room, key = `${room.id} ${handler}`;
    if (this.#room.handlers.error) room.stored?.changed();
    const goesOn = await this.#ask(handler, error, session);
    if (goesOn) return this.countSurvived(handler, error, true);
    if (handler === "request" && !room.stored) return this.countSurvived(handler, error, true); // as after a thrown exception

    const recent = recentRejections.get(this.#router) ?? new RecentKeys(REJECTION_PAUSE_MS), repeats = recent.has(key);
    recentRejections.set(this.#router, recent);
    recent.add(key);
    if (repeats) return this.countSurvived(handler, error, true);

    this.#router.log.warn(`trunkline: releasing room ${room.label} after that rejection; await or catch each promise in ${nameInLog(handler)}`);
    this.#release(handler, error);
  }

  /**
   * Marks an active room as changed, runs one of its handlers, and reports whether that succeeded. An exception goes to `recover`, which
   * releases the room unless the handler `error` lets it go on.
   * @param {Failure["handler"]} handler @param {Task} call @param {Session} [session]
   */
  async run(handler, call, session) {
    this.#room.stored?.changed();
    try {
      await this.call(handler, call, session);
      return true;
    } catch (error) {
      await this.recover(handler, error, session);
      return false;
    }
  }

  /**
   * Runs a handler from whose exceptions the room cannot recover, and rethrows them. The handler `error` sees each except a CloseError, but
   * its answer is ignored.
   * @param {"create" | "load" | "save"} handler @param {Task} call
   */
  async callWithoutRecovery(handler, call) {
    try {
      await this.call(handler, call);
    } catch (error) {
      if (handler === "load") this.#room.trace.failedFunction = this.functions.sourceOf(error) ?? "";
      if (!(error instanceof CloseError)) await this.report(handler, error);
      throw error;
    }
  }

  /**
   * Passes an exception to the handler `error`, if there is one, and returns true if that lets the room go on. Otherwise it logs the
   * exception, abandons the room's state, releases the room and returns false. After a timer's handler, it delays the release until the
   * room is MIN_ROOM_AGE_MS old.
   * @param {Failure["handler"]} handler @param {unknown} error @param {Session} [session]
   */
  async recover(handler, error, session) {
    if (this.#room.handlers.error || this.#sparesRoom(session)) {
      const goesOn = await this.report(handler, error, session);
      if (goesOn) return true;
    }

    this.giveUp(handler, error);
    // A timer's handler would throw again in the reloaded room without any client's action, so delay the release, which waits for this task.
    if (traitsOf(handler).isTimer) await sleep(Math.max(this.#room.acceptedAt + MIN_ROOM_AGE_MS - performance.now(), 0));
    return false;
  }

  /**
   * Passes an exception to the handler `error`, and reports whether that wants the room to keep running. If so, and the room can recover
   * from the failed handler, it counts and logs the exception as survived. After an interrupted fetch, it returns false without asking.
   * @param {Failure["handler"]} handler @param {unknown} error @param {Session} [session]
   */
  async report(handler, error, session) {
    if (handler === "save" && !this.#interrupted) this.#record(handler, error); // it is retried, so it neither counts as survived nor ends the room
    const goesOn = await this.#ask(handler, error, session);
    if (!goesOn || traitsOf(handler).isUnrecoverable) return goesOn;

    this.countSurvived(handler, error);
    this.#logLimited(`room ${this.#room.label} goes on after an exception in ${this.#nameInLog(handler, error)}`, error);
    return true;
  }

  /** @param {Failure["handler"]} handler @param {unknown} error @param {Session} [session] */
  async #ask(handler, error, session) {
    const room = this.#room, { handlers } = room, { lease } = this.#router;
    if (this.#interrupted) return false;
    if (!handlers.error) return this.#recoverByDefault(session);
    if (await room.awaitLease() === "gone" || !lease.held) return false;

    try {
      const source = this.functions.sourceOf(error), failure = { handler, session, ...source && { function: source } };
      const answer = await this.call("error", () => handlers.error?.(room.api, error, failure));
      if (answer === "continue") return true;
      if (answer === "reload") return false;
      if (answer !== undefined) warnOnce('trunkline: the handler error must return "continue", "reload" or nothing');
    } catch (second) {
      this.log("error", second);
    }
    return this.#recoverByDefault(session);
  }

  /** Without a store, a reload would let one player erase the room for everyone. @param {Session} [session] whose handler has failed */
  #sparesRoom(session) {
    return Boolean(session) && !this.#room.stored;
  }

  /** Stands in for a decision of the handler `error`, and reports whether the room goes on. @param {Session} [session] */
  #recoverByDefault(session) {
    if (!session || !this.#sparesRoom(session)) return false;
    this.#room.sessions.closeAfterException(session);
    return true;
  }

  /**
   * Logs an exception, abandons the room's state, which may be inconsistent, and releases the room. After an interrupted fetch it sets
   * `excused`, and otherwise it tells the node which handler has failed.
   * @param {Failure["handler"]} handler @param {unknown} error
   */
  giveUp(handler, error) {
    this.excused = this.#interrupted;
    const { label } = this.#room;
    if (this.excused) this.#router.log.warn(`trunkline: reloading room ${label}, whose ${nameInLog(handler)} was interrupted:`, error);
    else this.log(handler, error);
    this.#release(handler, error);
  }

  /** @param {Failure["handler"]} handler @param {unknown} error */
  #release(handler, error) {
    this.#room.trace.end();
    if (!this.#interrupted) {
      this.#record(handler, error);
      this.#room.trace.reportFailure(handler);
    }
    this.#room.stored?.abandon();
    this.#room.release();
  }

  /** @param {string} handler @param {unknown} error */
  log(handler, error) {
    this.#router.log.error(`trunkline: exception in ${this.#nameInLog(handler, error)} of room ${this.#room.label}:`, error);
  }

  /**
   * Returns the error for a change that no commit can include. The caller may be a stray timer, which must not stop the other rooms.
   * @param {string} operation
   */
  lateChangeError(operation) {
    const error = new Error(`${operation}: the room has left this backend; make the call in a handler other than release, or in room.do`);
    return contain(error, () => this.#logLimited(`a change to room ${this.#room.label} is lost`, error));
  }

  /** @param {string} event @param {unknown} error */
  #logLimited(event, error) {
    const key = `${event} ${error instanceof Error ? error.message : ""}`;
    this.#logged ??= new LimitedWarning(LOG_INTERVAL_MS, MAX_LOGGED);
    this.#logged.write(() => this.#router.log.error(`trunkline: ${event}:`, error), key);
  }
}
