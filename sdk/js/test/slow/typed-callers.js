// The clients and servers of typed-crash.test.js. They call until they are stopped, and then compare what they got with the store.

import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";

export const tokensOf = (log) => log.map(([, , token]) => token);
const nameOfError = (error) => error.code ?? error.outcome ?? error;
/** An exception in a retry is "unknown". No proxy here delays the lost attempt, so the call must still have had no effect. */
const nameOfServerError = (error) => error.outcome === "unknown" && error.message.includes("the method threw (a bug)") ? "failed" : nameOfError(error);

/** One user in one room. It keeps every view and outcome. A player calls in bursts until it is stopped, and a spectator never calls. */
export class Page {
  outcomes = [];
  views = [];
  /** The outcomes of unsaved calls. */
  peeks = [];
  points = [];
  isStopped = false;

  constructor(user, room, handle, random) {
    Object.assign(this, { user, room, handle });
    handle.subscribe(() => handle.state && this.views.push(handle.state));
    this.done = random && this.#play(random);
  }

  close() {
    this.isStopped = true;
    return this.handle.close();
  }

  async #play(random) {
    for (let number = 0; !this.isStopped;) {
      await Promise.all(Array.from({ length: 1 + Math.floor(random() * 30) }, () => random() < 0.15 ? this.#callUnsaved(++number) : this.#call(++number)));
    }
  }

  async #call(number) {
    try {
      const result = await this.handle.roll(number);
      this.outcomes.push({ number, result, shown: this.handle.state.count });
    } catch (error) {
      this.outcomes.push({ number, error: nameOfError(error) });
    }
  }

  async #callUnsaved(number) {
    if (number % 2) this.peeks.push(await this.handle.peek().catch(nameOfError));
    else this.points.push({ number, result: await this.handle.point(number).catch(nameOfError) });
  }

  checkResults(log) {
    const entries = log.map(([user, number, token], i) => ({ user, number, result: { token, count: i + 1 } })).filter(({ user }) => user === this.user);
    const succeeded = this.outcomes.filter(({ result }) => result).sort((a, b) => a.number - b.number);
    assert.deepEqual([...new Set(this.outcomes.map(({ error }) => error))].sort(), ["failed", "unlucky", undefined]);
    assert.deepEqual(succeeded.map(({ number, result }) => ({ user: this.user, number, result })), entries);
    for (const { result, shown } of succeeded) assert.ok(shown >= result.count, "a call has resolved before its view");

    // A crash may lose an unsaved call.
    const answered = this.points.filter(({ result }) => result !== "unknown");
    assert.ok(answered.length > 0, "no unsaved call was answered");
    for (const { number, result } of answered) assert.equal(result, number);
  }

  viewOf(log) {
    const own = log.findLast(([user]) => user === this.user);
    return { count: log.length, recent: tokensOf(log.slice(-3)), ...own && { own } };
  }

  /** Checks that each view was a stored state, and that none went back. */
  checkCommittedViews(log) {
    for (const [i, view] of this.views.entries()) {
      assert.deepEqual(view, this.viewOf(log.slice(0, view.count)));
      assert.ok(view.count >= (this.views[i - 1]?.count ?? 0), "a view has gone back");
    }
  }

  /** Checks that each unsaved call has read a stored state. */
  checkCommittedPeeks(log) {
    const answered = this.peeks.filter((peek) => peek !== "unknown");
    assert.ok(answered.length > 0, "no unsaved call was answered");
    for (const { count, token } of answered) assert.deepEqual([count <= log.length, token], [true, log[count - 1]?.[2]]);
  }

  /** Whether the page has seen a roll that a crash took back. */
  sawLostRoll(log) {
    return this.views.some(({ count, recent }) => !isDeepStrictEqual(recent, tokensOf(log.slice(0, count).slice(-3))));
  }
}

/** How many calls a server keeps in flight, and from how many of its latest keys it picks one to repeat. */
const LANES = 6, RECENT_KEYS = 200;

/** A server that calls one room, with and without keys. */
export class Server {
  /** The outcomes of each call by its name. A keyed call's name is its key. */
  outcomes = new Map();
  isStopped = false;
  #keys = [];

  constructor(client, room, random) {
    Object.assign(this, { client, room });
    this.done = Promise.all(Array.from({ length: LANES }, () => this.#play(random)));
  }

  async #play(random) {
    while (!this.isStopped) {
      const choice = random(), recent = this.#keys.slice(-RECENT_KEYS);
      if (choice < 0.4) await this.#call(`plain ${this.outcomes.size}`);
      else if (choice < 0.6 && recent.length) await this.#callWithKey(recent[Math.floor(random() * recent.length)]); // it may still be in flight
      else await this.#callWithKey(this.#newKey());
    }
  }

  #newKey() {
    this.#keys.push(`keyed ${this.#keys.length}`);
    return this.#keys.at(-1);
  }

  #callWithKey(key) {
    return this.#call(key, { key });
  }

  async #call(name, options) {
    if (!this.outcomes.has(name)) this.outcomes.set(name, []);
    this.outcomes.get(name).push(await this.client.dice(this.room, options).credit(name).catch(nameOfServerError));
  }

  /** Checks that exactly the successful calls are stored, once each, and that a key always got its first result or refusal. */
  checkResults(credits) {
    const stored = new Map(credits.map(([name, token], i) => [name, [token, i + 1]]));
    const twice = credits.filter(([name, token]) => stored.get(name)[0] !== token);
    assert.deepEqual(twice.map(([name]) => name), [], "a server's call was applied twice");

    for (const [name, outcomes] of this.outcomes) {
      const final = outcomes.filter((outcome) => outcome !== "failed"); // an exception consumes no key
      assert.deepEqual([name, ...final], [name, ...final.map(() => stored.get(name) ?? "unlucky")]);
      assert.ok(final.length > 0 || !stored.has(name), `${name} has failed, but is stored`);
    }
  }

  /** Returns the calls that ran more often than their outcomes explain, because a crash took a run back. */
  repeatedByCrash(runs) {
    const counts = new Map();
    for (const { name } of runs) counts.set(name, (counts.get(name) ?? 0) + 1);
    const explained = (name) => 1 + this.outcomes.get(name).filter((outcome) => outcome === "failed").length;
    return [...counts].filter(([name, count]) => count > explained(name)).map(([name]) => name);
  }
}
