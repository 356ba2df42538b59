import { Refusal } from "../shared/errors.js";
import { checkJSON, copyJSON } from "../shared/json.js";
import { askRoom } from "./ask.js";
import { storeOnceCreated } from "./first-life.js";
import { Publisher } from "./publisher.js";
import { RoomRecord } from "./record.js";
import { Run } from "./run.js";
/** @import { Room } from "@trunkline/backend" */
/** @import { Outcome } from "../shared/protocol.js" */
/** @import { Kind } from "./kind.js" */
/** @import { Change } from "./publisher.js" */
/** @import { Caller, Moment, Surroundings } from "./run.js" */

/**
 * @typedef {object} Step
 * @property {string} name the function's name. `create` and the functions in WITHOUT_CALLER have rules of their own
 * @property {() => unknown} action
 * @property {Caller} [caller]
 * @property {readonly string[]} [online] replaces the room's list if the function succeeds
 * @property {boolean} [returns] whether the caller gets the result
 * @property {"read" | "write"} [access]
 */

/** The size limit of a call's result as JSON, in bytes, because results are saved. The answer to an `ask` is not saved, and is exempt. */
const MAX_RESULT = 32 << 10;
const MAX_DETAIL = 1000;
/** The functions without a caller who could receive a refusal. In them, a refusal that an `ask` throws counts as an exception. */
const WITHOUT_CALLER = ["leave", "alarm", "tick", "postFailed"];
/** How long a deleted room waits for its pages to fetch their last replies and leave. Its alarm then removes it from the store. */
const LAST_REPLIES_MS = 10_000;

/** One loaded room. It runs each function of the room's class, and applies its changes together or not at all. */
export class Host {
  #surroundings;
  #hasReportedLateUse = false;

  /**
   * Creates a room's object, its RoomRecord from the saved content, and its Publisher. It throws if the room cannot be loaded.
   * @param {Kind} kind @param {Room} room @param {string} id
   */
  constructor(kind, room, id) {
    this.kind = kind;
    this.room = room;
    /** @type {Surroundings} */
    this.#surroundings = {
      nameOf: (Class, otherID) => kind.nameOfRoom(Class, otherID),
      nameOfEvent: (event) => this.instance.eventNames.get(event) ?? "",
      sessions: () => room.sessions,
      ask: (target, question) => askRoom(room, target, question),
      runAfterEnd: () => this.#runAfterEnd(),
    };

    this.instance = kind.instantiate(id, this.#surroundings);
    this.record = new RoomRecord(kind, this.instance, room.saved);
    storeOnceCreated(this);
    this.publisher = new Publisher(room, { version: kind.version, life: this.record.life }, {
      viewerOf: (moment) => ({ user, name }, before) => this.#viewOf(moment, { user, name }, before),
      report: (error) => this.report(error),
    });
  }

  /** @returns {Moment} */
  get #moment() {
    const { state, online, phase } = this.record, isDeleted = phase === "deleted";
    return { state, online, isDeleted, alarmAt: isDeleted ? null : this.room.alarm }; // the alarm of a deleted room is not the game's
  }

  /**
   * Runs a function of the room's class, applies its changes, and returns its result. A refusal is returned and an exception is thrown,
   * and both leave the room unchanged. In the functions of WITHOUT_CALLER, a thrown refusal counts as an exception.
   * @param {Step} step
   * @returns {Promise<Outcome>}
   */
  async run({ name, action, caller = {}, online = this.record.online, returns = false, access = "write" }) {
    const run = new Run(this.#surroundings, { ...this.#moment, online }, caller, access);
    try {
      const result = await run.enter(action);
      if (result instanceof Refusal) return outcomeOf(result);
      if (run.refusedWith) throw new Error(`refuse(${JSON.stringify(run.refusedWith)}) lacks a return or a throw; a helper that only checks should return a code instead`);

      const value = returns ? copyJSON(result, "result") : undefined; // it may contain drafts
      if (access === "write") this.#apply(run, value);
      return { value };
    } catch (error) {
      if (error instanceof Refusal && !WITHOUT_CALLER.includes(name)) return outcomeOf(error);
      throw this.#describe(name, access, error);
    } finally {
      run.hasEnded = true;
    }
  }

  /**
   * Runs a function like `run`, but refuses it if the room is deleted or missing. A `create` that succeeds makes a missing room present
   * instead, and is refused if the room exists.
   * @param {Step} step
   */
  async runIfPresent(step) {
    const { record } = this, creates = step.name === "create" && step.access !== "read";
    if (record.phase === "deleted") return { refused: "deleted" };
    if (record.phase === "missing" && !creates) return { refused: "not-found" };
    if (record.phase === "present" && creates && this.kind.needsCreate) return { refused: "exists" };

    const outcome = await this.run(step);
    if (record.phase === "missing" && !outcome.refused) record.phase = "present";
    return outcome;
  }

  /** Publishes the room's current state to its pages, once that state is committed. @param {Omit<Change, "moment">} [extra] */
  publish(extra) {
    this.publisher.add({ moment: this.#moment, ...extra });
  }

  /**
   * Reports an error by throwing it inside `room.do`, where the SDK catches it, so that the log, a rollout and the test kit learn of it.
   * @param {unknown} error
   */
  report(error) {
    void this.room.do(() => {
      throw error;
    });
  }

  /**
   * Applies a run's alarm, posts, state, online users and deletion to the room, and publishes any change with the run's events. If a check
   * fails, for example because the result exceeds 32 KiB or the state is no JSON, it throws and has changed nothing.
   * @param {Run} run @param {unknown} result
   */
  #apply(run, result) {
    const { room, record } = this, before = this.#moment, state = run.finishState();
    if (result !== undefined && Buffer.byteLength(JSON.stringify(result)) > MAX_RESULT) {
      throw new RangeError("the result exceeds the limit of 32 KiB; show large data in the view");
    }

    const movesAlarm = run.alarmAt !== before.alarmAt;
    if (movesAlarm && run.alarmAt !== null && !this.instance.object.alarm) throw new Error("alarmAt is set, but the class has no function alarm; add it");
    room.checkPosts(run.posts);
    if (run.isDeleting) room.setAlarm(Date.now() + (run.online.length ? LAST_REPLIES_MS : 0));
    else if (movesAlarm) room.setAlarm(run.alarmAt);

    for (const { target, data } of run.posts) room.post(target, data);
    record.state = state;
    record.online = run.online;
    if (run.isDeleting) record.phase = "deleted";

    const showsChange = state !== before.state || run.online !== before.online || movesAlarm || run.isDeleting;
    if (showsChange || run.events.length || run.posts.length) this.publish({ events: run.events });
  }

  /** @param {Moment} moment @param {Caller} viewer @param {unknown} before the viewer's previous view */
  #viewOf(moment, viewer, before) {
    const run = new Run(this.#surroundings, moment, viewer, "read");
    try {
      const view = run.enter(() => checkJSON(this.instance.object.view?.(), "view", before)) ?? null;
      return { view, isPersonal: run.hasReadCaller };
    } catch (error) {
      throw this.#describe("view", "read", error);
    } finally {
      run.hasEnded = true;
    }
  }

  /**
   * Returns a run without effect, for code that uses the room after its function has returned. It reports the room's first such use as an
   * error, but does not throw, because an exception in a timer would end the process.
   */
  #runAfterEnd() {
    if (!this.#hasReportedLateUse) {
      this.report(new Error(`${this.kind.name}: code uses the room after its function has returned, which has no effect; await it, or use alarmAt for a timer`));
    }
    this.#hasReportedLateUse = true;
    return new Run(this.#surroundings, this.#moment, {}, "write");
  }

  /** @param {string} name @param {"read" | "write"} access @param {unknown} cause */
  #describe(name, access, cause) {
    const what = `${this.kind.name}.${name}${access === "read" ? ", which may only read," : ""}`;
    return new Error(`${what} has thrown, and has changed nothing${cause instanceof Error ? `: ${cause.message}` : ""}`, { cause });
  }
}

/** @param {Refusal} refusal @returns {Outcome} */
const outcomeOf = ({ code, message }) => ({ refused: code, detail: message === code ? undefined : message.slice(0, MAX_DETAIL) });
