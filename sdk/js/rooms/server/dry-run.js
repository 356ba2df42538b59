// Tests a copy of a typed room for a rollout. A copy has no sessions, and may have no users, so the test has to make some things up. An
// exception that those could explain is inconclusive, and is not reported. docs/internals/design/typed-rooms.md has the rules.

import { isRecord } from "../shared/json.js";
import { seal } from "./draft.js";
import { currentRun, isolatedCopy } from "./run.js";
/** @import { Host } from "./host.js" */
/** @import { Caller, Moment } from "./run.js" */

const OPTIONAL = ["join", "tick"];
const MAX_VIEWERS = 8, MAX_NAMES = 200;
/** The ID of the made-up user. */
const STRANGER = "dry-run";

/** @param {unknown} names */
export function checkDryRunOption(names) {
  if (Array.isArray(names) && names.every((name) => OPTIONAL.includes(name))) return;
  throw new TypeError('invalid dryRun: pass an array with "join", "tick" or both; the constructor, migrate and view are always dry-run');
}

/** The dry run of one loaded copy. */
export class DryRun {
  #host;

  /** @param {Host} host */
  constructor(host) {
    this.#host = host;
  }

  /** Runs the views, and optionally a join, and reports their failures. It leaves the copy as it was loaded. @param {boolean} joins */
  async run(joins) {
    const { record, instance } = this.#host, { state, online, phase } = record;
    if (phase !== "present") return;

    for (const user of online.slice(0, MAX_VIEWERS)) this.#view(user);
    if (!online.length) this.#viewAsStranger(!instance.object.join);
    if (!joins || !instance.object.join) return;

    await this.#join();
    Object.assign(record, { state, online, phase }); // the ticks must not see a made-up user
  }

  /** Runs one tick, and throws its exception unless the lack of sessions could explain it. @param {() => unknown} tick */
  async tick(tick) {
    this.#host.hasReadConnection = false;
    try {
      await tick();
    } catch (error) {
      if (!this.#host.hasReadConnection) throw error;
    }
  }

  /** Runs an online user's view. If that fails after reading the made-up display name, the real name may be in the state. @param {string} user */
  #view(user) {
    const host = this.#host;
    let readName = false;
    const caller = Object.defineProperty(callerFor(host, user), "name", { get: () => (readName = true, user) });
    host.hasReadConnection = false;
    const { threw, error } = this.#tryView(host.moment, caller);
    if (!threw) return;

    const names = readName ? textsIn(host.record.state) : [];
    if (names.every((name) => this.#tryView(host.moment, callerFor(host, user, name)).threw) && !host.hasReadConnection) host.report(error);
  }

  /** @param {Moment} moment @param {Caller} caller */
  #tryView(moment, caller) {
    try {
      this.#host.tryView(moment, caller);
      return { threw: false };
    } catch (error) {
      return { threw: true, error };
    }
  }

  /** @param {boolean} hasJoined whether the state is what it would be after the stranger's `join` */
  #viewAsStranger(hasJoined) {
    const { record, instance } = this.#host;
    let readState = false;
    const { threw, error, readUser } = this.#tryStrangersView(watch(record.state, () => readState = true));
    if (!threw) return;

    const first = seal(isolatedCopy(instance.firstState, "state"));
    const worksWith = (/** @type {object} */ state) => !this.#tryStrangersView(state).threw;
    const failsForEveryone = !readUser && (hasJoined || !readState); // otherwise the view may rely on `join`
    if (failsForEveryone || record.isMigrated && worksWith(seal(withMissing(record.state, first)))) this.#host.report(error);
  }

  /** @param {object} state */
  #tryStrangersView(state) {
    const seen = { readUser: false }, { online, caller } = watchStranger(this.#host.record.online, seen);
    const result = this.#tryView({ ...this.#host.moment, state, online }, caller);
    return { ...result, ...seen };
  }

  /**
   * Lets an online user join again, or else a stranger. That user's `leave` does not run first, because it may have outside effects. So
   * in a class with `leave`, the exception counts only if a stranger cannot join either.
   */
  async #join() {
    const host = this.#host, { record, instance } = host, user = record.online.at(-1);
    const again = user === undefined ? undefined : await this.#tryJoin(record.online, callerFor(host, user));
    if (user !== undefined && !again?.threw) return void (again?.joined && this.#view(user));
    if (again && !instance.object.leave) return host.report(again.error);

    const seen = { readUser: false }, { online, caller } = watchStranger(record.online, seen);
    const stranger = await this.#tryJoin(online, caller);
    if (stranger.joined) this.#viewAsStranger(true);
    else if (again) host.report(again.error);
    else if (stranger.threw && !seen.readUser) host.report(stranger.error);
  }

  /** Runs `join`. After a refusal or an inconclusive exception, the result has neither flag. @param {readonly string[]} online @param {Caller} caller */
  async #tryJoin(online, caller) {
    const host = this.#host;
    host.hasReadConnection = false;
    try {
      const { refused } = await host.run({ name: "join", action: () => host.instance.object.join?.(), caller, online });
      return { joined: !refused && host.record.phase === "present" };
    } catch (error) {
      return { threw: !host.hasReadConnection, error };
    }
  }
}

/** A room saves neither display names nor claims, so the ID stands in for the name. @param {Host} host @param {string} user @returns {Caller} */
const callerFor = (host, user, name = user) => ({
  user,
  name,
  region: "",
  get claims() {
    host.hasReadConnection = true;
    return undefined;
  },
});

/** Returns some of the keys and strings in a state. @param {object} state */
function textsIn(state) {
  const texts = new Set();
  JSON.stringify(state, (key, value) => {
    texts.add(key);
    if (typeof value === "string") texts.add(value);
    return texts.size < MAX_NAMES ? value : undefined;
  });
  return [...texts].slice(0, MAX_NAMES);
}

/**
 * Returns the stranger, and the online users including the stranger. A function that reads either sets `seen.readUser`.
 * @param {readonly string[]} others @param {{ readUser: boolean }} seen
 */
function watchStranger(others, seen) {
  const onRead = () => seen.readUser ||= Boolean(currentRun()); // the Host reads them too
  return { online: watch(Object.freeze([...new Set([...others, STRANGER])]), onRead), caller: watch({ user: STRANGER, name: STRANGER, region: "" }, onRead) };
}

/** @template T @param {T} value @param {() => unknown} onRead @returns {T} */
function watch(value, onRead) {
  if (typeof value !== "object" || !value) return value;
  return new Proxy(value, {
    get(target, key) {
      onRead();
      return Reflect.get(target, key);
    },
  });
}

/**
 * Returns a state in which the fields that it lacks have their initial values. If that repairs a view, the migration has lost them.
 * @param {any} state @param {unknown} first @returns {any}
 */
function withMissing(state, first) {
  if (state === undefined) return first;
  if (!isRecord(state) || !isRecord(first)) return state;
  const filled = Object.entries(first).map(([field, value]) => [field, withMissing(Object.hasOwn(state, field) ? state[field] : undefined, value)]);
  return { ...state, ...Object.fromEntries(filled) };
}
