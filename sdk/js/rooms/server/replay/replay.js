import { splitName } from "../../shared/protocol.js";
import { kindsOf, versionsOf } from "../host/kind.js";
import { messageOf } from "../host/reporter.js";
import { recordConstantsOnce } from "../state/constants.js";
import { recordBuiltins } from "../state/prototype-pollution.js";
import { checksumOf } from "./checksum.js";
import { decodeEntries, isRealtime } from "./format.js";
import { wrapGlobals } from "./globals.js";
import { rerunOf } from "./rerun.js";
import { loadStandIn } from "./stand-in.js";
import { Playback, namesIn, withTape } from "./tape.js";
/** @import { Rooms } from "../handlers.js" */
/** @import { Ending } from "../host/executor.js" */
/** @import { Host } from "../host/host.js" */
/** @import { Kind } from "../host/kind.js" */
/** @import { Caller, Emitted } from "../host/run.js" */
/** @import { Entry, Keyframe, Recording } from "./format.js" */

/**
 * What happened when one function ran again.
 * @typedef {object} Played
 * @property {number} position
 * @property {string} function such as "match.move"
 * @property {string} [user]
 * @property {"same" | "differs" | "throws" | "skipped"} verdict "throws" means that it did not throw when it was recorded. After that or
 *   "differs", functions are skipped until the next saved state
 * @property {string} [reason] for "differs", and for an exception
 * @property {unknown} [error] the exception of the function or of a view, even if the recording has it too. A view's does not affect the verdict
 * @property {string} [caveat] why the function may have run on data that it would never get in production
 * @property {boolean} [isShown] whether players saw the resulting state
 * @property {Emitted[]} [events] that the function would have sent, each with its recipient unless it goes to all users
 */

/** Runs a recording on a game's classes. It sends and writes nothing, but a function's own side effects happen again unless it checks `isDryRun()`. */
export class Replay {
  /** How many of the recorded functions lie behind. */
  position = 0;
  /** The first function so far that differed from its recording. @type {Played | undefined} */
  difference;
  /** The functions that have run so far, such as "match.move". @type {Set<string>} */
  covered = new Set();
  #recording;
  #options;
  #kind;
  #versions;
  /** Whether any kind has another version than at the last keyframe. */
  #isMigrated = false;
  #entries;
  /** @type {Host | undefined} */
  #host;
  /** Whether the room is as it was when the next function was recorded. */
  #isInSync = false;
  /** What the entries since the last keyframe have established. */
  #known = { callers: /** @type {Caller[]} */ ([]), online: /** @type {readonly string[]} */ ([]), alarmAt: /** @type {number | null} */ (null) };
  /** Each user's latest connection, or else the first. @type {Map<string | undefined, Caller>} */
  #viewers = new Map();
  /** @type {Playback | undefined} */
  #tape;
  /** @type {number[] | undefined} */
  #generator;
  /** @type {Ending | undefined} */
  #ending;

  /**
   * It throws if the game lacks the recording's kind. Call one method at a time, and `close` at the end.
   * @param {Rooms} rooms @param {Recording} recording
   * @param {{ functionTimeout?: number, checkViews?: boolean }} [options] `checkViews` also runs the online users' views after each function
   */
  constructor(rooms, recording, options = {}) {
    const name = splitName(recording.room).kind, Class = Object.hasOwn(rooms, name) && rooms[name];
    if (typeof Class !== "function") throw new Error(`cannot replay the recording ${recording.id}: the game has no class for the kind ${name}`);
    wrapGlobals();
    recordBuiltins();
    recordConstantsOnce(console);
    this.#recording = recording;
    this.#options = options;
    const kinds = kindsOf(rooms);
    this.#kind = /** @type {Kind} */ (kinds.find((kind) => kind.name === name));
    this.#versions = versionsOf(kinds);
    this.#entries = decodeEntries(recording);
    for (const entry of this.#entries.toReversed()) this.#noteViewers(entry);
    /** Each recorded function, by position. `at` is in Unix milliseconds, and `error` is the message of what it threw then. */
    this.timeline = this.#entries.map(({ at, name: own, error, keyframe }) => ({ at, function: `${name}.${own}`, error, followsGap: Boolean(keyframe?.followsGap) }));
  }

  /** The room's state. It is undefined before the first function, and if the class cannot load the recorded state. @returns {any} */
  get state() {
    return this.#host?.record.state;
  }

  /** @returns {readonly string[]} */
  get online() {
    return this.#host?.record.online ?? [];
  }

  /** All users who connect during the recording, with their latest nicknames. @returns {{ user: string, name: string }[]} */
  get players() {
    const named = this.#entries.flatMap(({ callers = [] }) => callers.filter(({ name }) => name !== undefined));
    return [...new Map(named.map(({ user = "", name = "" }) => [user, { user, name }])).values()];
  }

  /** Returns a user's view at this point, for the current client, or undefined if the user was not online. @param {string} user @returns {any} */
  viewOf(user) {
    return this.online.includes(user) ? this.#view({ ...this.#viewers.get(user), user, version: undefined })?.view : undefined;
  }

  /** Moves to a position, forward or back, without reporting the functions on the way. @param {number} position */
  async seek(position) {
    const target = Math.min(Math.max(position, 0), this.#entries.length);
    const start = Math.max(this.#entries.findLastIndex(({ keyframe }, i) => i < target && keyframe?.restarts), 0);
    if (target < this.position || start > this.position) {
      await this.close();
      this.position = start;
    }
    while (this.position < target) await this.step();
  }

  /** Runs the next function, and returns undefined at the end. @returns {Promise<Played | undefined>} */
  async step() {
    const { position } = this, entry = this.#entries[position];
    if (!entry) return undefined;
    const { online = this.#known.online, alarmAt = this.#known.alarmAt, keyframe } = entry, callers = keyframe ? [] : this.#known.callers;
    callers.push(...entry.callers ?? []);
    this.#known = { callers, online: Object.freeze(online), alarmAt };
    this.#noteViewers(entry);
    this.position++;

    const result = await this.#play(entry);
    this.#isInSync = result.verdict === "same";
    const played = { position, function: this.timeline[position].function, user: callers[entry.caller ?? -1]?.user, ...result };
    if (played.verdict === "differs") this.difference ??= played;
    return played;
  }

  /** Lets the room's object free its resources. */
  async close() {
    await this.#host?.unload();
    this.#host = undefined;
    this.#isInSync = false;
  }

  /** @param {Entry} entry @returns {Promise<Pick<Played, "verdict"> & Partial<Played>>} */
  async #play(entry) {
    const { keyframe } = entry, { callers, online, alarmAt } = this.#known;
    try {
      if (keyframe && (keyframe.restarts || !this.#isInSync)) await this.#load(keyframe, entry.at);
    } catch (error) {
      return { verdict: "differs", reason: `the class cannot load the recorded state: ${messageOf(error)}` };
    }
    const host = this.#host;
    if (!host || !this.#isInSync) return { verdict: "skipped" };

    host.record.online = online;
    host.alarm.set(alarmAt, []);
    if (entry.steps) host.realtime?.simulation.catchUp(entry.steps);
    const rerun = rerunOf(host, entry, callers), tape = this.#tape = new Playback(entry.at, entry.reads, isRealtime(entry.type) ? this.#generator : undefined);
    if (!rerun) return { verdict: entry.error === undefined ? "differs" : "same", reason: "the class no longer has it" };
    this.#ending = undefined;
    await rerun().catch(() => {}); // the ending has the exception
    if (isRealtime(entry.type)) this.#generator = tape.generator ?? this.#generator;
    host.publisher.showTick();
    return { ...this.#compare(entry, host, tape), caveat: this.#caveatOf(entry, tape) };
  }

  /** @param {Entry} entry @param {Playback} tape */
  #caveatOf({ type, name }, tape) {
    if (tape.hasGuessed) return "it reads something that was not recorded";
    const lacksSchema = type === "method" || type === "task" || name === "postFailed" || tape.hasAsked;
    return this.#isMigrated && lacksSchema ? `its data was recorded with other versions than ${this.#versions || 1}` : undefined;
  }

  /** @param {Entry} entry @param {Host} host @param {Playback} tape @returns {Pick<Played, "verdict"> & Partial<Played>} */
  #compare(entry, host, tape) {
    const ending = this.#ending;
    if (!ending) return { verdict: "differs", reason: "the room no longer exists at this point" };
    const { error, outcome, run } = ending, last = tape.uses.at(-1);
    if (outcome?.refused !== "invalid-input") for (const name of namesIn(entry, tape)) this.covered.add(`${this.#kind.name}.${name}`);
    if (error) {
      const culprit = last && { function: `${this.#kind.name}.${last.name}`, user: last.session.user };
      return { verdict: entry.error === undefined ? "throws" : "same", reason: messageOf(error.cause), error: error.cause, ...culprit };
    }
    if (checksumOf(ending) !== entry.checksum) {
      const reason = entry.error !== undefined ? "it no longer throws" : outcome?.refused ? `it now refuses with ${outcome.refused}` : "it has another outcome";
      return { verdict: "differs", reason };
    }
    // Players never see the state between a tick's inputs and the tick, or between a kick and its leave.
    const isShown = host.record.phase === "present" && !run.kicks.length && !(entry.type === "inputs" && host.instance.object.tick);
    return { verdict: "same", isShown, events: outcome?.refused ? [] : run.events, ...this.#options.checkViews && isShown && this.#checkViews() };
  }

  /** @returns {Partial<Played> | undefined} */
  #checkViews() {
    for (const user of this.online) {
      const viewer = this.#viewers.get(user);
      try {
        if (viewer && !this.#view(viewer)?.isPersonal) return undefined;
      } catch (failure) {
        const error = /** @type {Error} */ (failure).cause;
        return { function: `${this.#kind.name}.view`, user, reason: messageOf(error), error };
      }
    }
    return undefined;
  }

  /** @param {Caller} viewer */
  #view(viewer) {
    const host = this.#host;
    return host && withTape(new Playback(this.#entries[this.position - 1].at), () => host.views.tryView(host.executor.snapshot, viewer));
  }

  /** @param {Keyframe} keyframe @param {number} at */
  async #load({ saved, constructed, versions = "" }, at) {
    await this.close();
    this.#isMigrated = versions !== this.#versions;
    const observer = { begin: () => this.#tape, end: (/** @type {Ending} */ ending) => void (this.#ending = ending) };
    const options = { name: this.#recording.room, saved, functionTimeout: this.#options.functionTimeout };
    this.#host = await loadStandIn(this.#kind, options, { observer, tape: new Playback(at, constructed) });
    this.#isInSync = true;
  }

  /** The caller of `leave` has only an ID. @param {Entry} entry */
  #noteViewers({ callers = [] }) {
    for (const caller of callers) if (caller.name !== undefined) this.#viewers.set(caller.user, caller);
  }
}
