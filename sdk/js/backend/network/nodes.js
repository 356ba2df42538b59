// Connects to a configured address, or else to a node whose address the cluster has announced. sdk/internal/dial has the same rules.

import net from "node:net";
import { checkKeys } from "../checks.js";
import { Dialer, parseAddress } from "./dial.js";
/** @import { Target } from "./dial.js" */

/** How long a configured address is dialed before the learned ones are tried too. */
const HEAD_START_MS = 250;
/** How long a dial that has reached an avoided node (one that has failed, or sent the backend away) waits for a connection to another. */
const AVOID_WAIT_MS = 500;
/** A search dials one more learned address every STAGGER_MS, but waits AVOIDED_STAGGER_MS before the first address that it should avoid. */
const STAGGER_MS = 150, AVOIDED_STAGGER_MS = 1000;
const SEARCH_MS = 3000;
/** How long a search keeps a connection that no dial has taken. A node closes a silent connection after 5 seconds. */
const UNCLAIMED_MS = 2000;

/**
 * A new connection to a node, over which the backend has sent no secret yet.
 * @typedef {object} Dialed
 * @property {import("node:stream").Duplex} socket
 * @property {Target} origin the configured address whose name TLS has verified
 * @property {string} remote the node's IP address and port
 * @property {boolean} learned
 */

/** Nodes that stand in for the announced ones, and the URL whose name TLS verifies there. @typedef {{ origin: Target, addresses: string[] }} Fallback */

/** @param {{ url: string, addresses: string[] }} option @returns {Fallback} */
export function parseFallback(option) {
  checkKeys("fallback option", option, ["url", "addresses"]);
  const { url, addresses } = option;
  if (!String(url).includes("://") || !Array.isArray(addresses) || !addresses.every((address) => net.isIP(parseAddress(address).host))) {
    throw new TypeError('invalid fallback: use a URL and IP addresses, such as { url: "wss://edge.example.com", addresses: ["192.0.2.1:443"] }');
  }
  return { origin: parseAddress(url), addresses: [...addresses] };
}

/** Settles like `work`, or resolves with undefined after `ms` milliseconds. @template T @param {number} ms @param {Promise<T>} work */
export async function waitAtMost(ms, work) {
  let timer;
  /** @type {Promise<undefined>} */
  const timeout = new Promise((resolve) => timer = setTimeout(resolve, ms));
  try {
    return await Promise.race([work, timeout]);
  } finally {
    clearTimeout(timer);
  }
}

/** One attempt to connect to one node. It starts at once, fails after its timeout, and can be canceled. */
class Attempt {
  /** Resolves with the connection, or with the cause of the failure. @type {Promise<Dialed | Error>} */
  result;
  #end = new AbortController();

  /** @param {Dialer} dialer @param {Target} origin @param {number} timeout @param {string} [at] a learned address */
  constructor(dialer, origin, timeout, at) {
    const timer = setTimeout(() => this.#end.abort(new Error(`no response within ${timeout} ms`)), timeout);
    this.result = dialer.dial(origin, at, this.#end.signal)
      .then((connection) => ({ ...connection, origin, learned: Boolean(at) }), (/** @type {Error} */ error) => error)
      .finally(() => clearTimeout(timer));
  }

  cancel() {
    this.#end.abort(new Error("the dial was canceled"));
  }
}

/**
 * One attempt to connect to any learned address. It dials them with staggered starts, the avoided ones last, and keeps the first
 * connection for UNCLAIMED_MS, so that a dial can take it.
 */
class Search {
  /** Whether a dial has already waited for the search. */
  awaited = false;
  /** Whether the search has failed, or no longer has its connection. */
  ended = false;
  /** Whether the search has succeeded, but no dial took its connection. */
  missed = false;
  /** Resolves when the search has succeeded or failed. @type {Promise<void>} */
  settled;

  /** @type {Set<Attempt>} */
  #pending = new Set();
  /** @type {Dialed | undefined} */
  #found;
  /** @type {NodeJS.Timeout | undefined} */
  #timer;

  /** @param {(at: string) => Attempt} connect @param {string[]} preferred @param {string[]} avoided the last resort */
  constructor(connect, preferred, avoided) {
    this.settled = this.#run(connect, preferred, avoided);
  }

  /** @param {(at: string) => Attempt} connect @param {string[]} preferred @param {string[]} avoided */
  async #run(connect, preferred, avoided) {
    const addresses = [...preferred, ...avoided];
    for (let next = 0, late = false; !this.ended && (next < addresses.length || this.#pending.size);) {
      if (next < addresses.length && (next !== preferred.length || late || !this.#pending.size)) {
        this.#pending.add(connect(addresses[next]));
        next++;
      }

      const results = [...this.#pending].map(async (attempt) => ({ attempt, result: await attempt.result }));
      const first = await waitAtMost(next === preferred.length ? AVOIDED_STAGGER_MS : STAGGER_MS, Promise.race(results));
      late = !first && next === preferred.length;
      if (!first || this.ended) continue;
      this.#pending.delete(first.attempt);
      if (first.result instanceof Error) continue;

      this.#pending.forEach((attempt) => attempt.cancel());
      this.#found = first.result;
      this.#timer = setTimeout(() => {
        this.missed = true;
        this.cancel();
      }, UNCLAIMED_MS);
      return;
    }
    this.cancel();
  }

  /**
   * Hands over the connection that the search has found, or undefined if that has closed since, and ends the search. Without a connection
   * yet, it returns undefined, and the search goes on.
   */
  take() {
    const found = this.#found;
    if (!found) return;
    this.#found = undefined;
    this.cancel();
    return found.socket.destroyed ? undefined : found;
  }

  cancel() {
    this.ended = true;
    clearTimeout(this.#timer);
    this.#pending.forEach((attempt) => attempt.cancel());
    this.#found?.socket.destroy();
    this.#found = undefined;
  }
}

/**
 * Connects to a configured address, or else to a node whose address the cluster has announced. It dials those learned nodes in the
 * background, so that unreachable ones do not delay the configured addresses.
 */
export class NodeDialer {
  #dialer;
  /** The configured address that has led to the learned ones. @type {Target | undefined} */
  #origin;
  /** @type {string[]} */
  #learned = [];
  /** The nodes that have failed or sent the backend away, the most recent last. @type {string[]} */
  #avoided = [];
  /** @type {Search | undefined} */
  #search;
  /** @type {Attempt | undefined} */
  #attempt;
  #stopped = false;
  /** Whether the learned addresses are a Fallback, which the backend uses only while the configured ones fail. */
  hasFallback = false;

  /** @param {import("node:tls").ConnectionOptions} options */
  constructor(options, plain = false) {
    this.#dialer = new Dialer(options, plain);
  }

  /**
   * Replaces the learned addresses and the configured address that has led to them, and stops avoiding those that are no longer listed. It
   * throws if one is not an IP address.
   * @param {Target} origin @param {string[]} addresses
   */
  learn(origin, addresses) {
    const invalid = addresses.find((address) => !net.isIP(parseAddress(address).host));
    if (invalid) throw new Error(`the node announced ${invalid}, which is not an IP address`);
    this.#origin = origin;
    this.#learned = addresses;
    this.#avoided = this.#avoided.filter((address) => addresses.includes(address));
  }

  /** @param {Fallback} fallback */
  fallBackTo({ origin, addresses }) {
    this.hasFallback = true;
    this.learn(origin, addresses);
  }

  /** The configured address that has led to the learned ones. */
  get origin() {
    return this.#origin;
  }

  /** The learned addresses. Each list that a node announces is a new array. */
  get learned() {
    return this.#learned;
  }

  /**
   * Starts to dial one node, and no other in its place, and returns the Attempt.
   * @param {Target} origin @param {number} timeout @param {string} [at] a learned address
   */
  attempt(origin, timeout, at) {
    return new Attempt(this.#dialer, origin, timeout, at);
  }

  /** Removes the address that has answered a dial from the learned and the avoided addresses. @param {Dialed} dialed */
  forget({ origin, remote }) {
    this.learn(origin, this.#learned.filter((address) => address !== remote));
  }

  /** Makes later dials avoid a connection's node until `accepted` is called, if it is a learned one or there is a fallback. @param {Dialed} [dialed] */
  avoid(dialed) {
    const remote = dialed?.remote;
    if (!remote || !this.hasFallback && !this.#learned.includes(remote)) return;
    this.#avoided = [...this.#avoided.filter((address) => address !== remote), remote];
  }

  /** Cancels the search for a learned node, and clears the avoided nodes. Call it when a node has accepted the backend. */
  accepted() {
    this.#search?.cancel();
    this.#search = undefined;
    this.#avoided = [];
  }

  /** Cancels the current dial and the search for a learned node, and keeps later searches from dialing any address. */
  stop() {
    this.#stopped = true;
    this.#attempt?.cancel();
    this.accepted();
  }

  /**
   * Connects to a target. If the target fails, takes longer than HEAD_START_MS or leads to an avoided node, it also searches among the
   * learned nodes, and returns the connection to one of those if that comes in time. Otherwise it resolves with the target's connection or
   * error.
   * @param {Target} target
   * @param {number} timeout
   * @returns {Promise<Dialed | Error>}
   */
  async dial(target, timeout) {
    const attempt = new Attempt(this.#dialer, target, timeout);
    this.#attempt = attempt;
    let own = await waitAtMost(HEAD_START_MS, attempt.result), found;

    if (!own) {
      const search = this.#startSearch();
      own = await Promise.race([attempt.result, search.settled]) ?? undefined;
      if (!own) found = search.take();
      if (!own && !found) own = await attempt.result;
    }

    if (own instanceof Error || own && this.#avoided.includes(own.remote)) found = await this.#awaitSearch(!(own instanceof Error));
    this.#attempt = undefined;
    if (found) attempt.cancel();
    return found ?? attempt.result;
  }

  /**
   * Starts the search for a learned node if none runs, waits for a limited time, and returns its connection. If the search takes longer,
   * the result is undefined. The search then continues, and the next dial gets its connection.
   */
  async #awaitSearch(/** @type {boolean} */ reachedAvoided) {
    const missed = this.#search?.missed, search = this.#startSearch();
    // Choose how long to wait for the search. If a connection has merely broken, no node is avoided, and the wait is 0.
    const waitMs = missed ? SEARCH_MS : reachedAvoided ? AVOID_WAIT_MS : this.#avoided.length && HEAD_START_MS;
    if (waitMs && !search.awaited) {
      search.awaited = true;
      await waitAtMost(waitMs, search.settled);
    }
    return search.take();
  }

  #startSearch() {
    if (this.#search && !this.#search.ended) return this.#search;
    const origin = /** @type {Target} */ (this.#origin), preferred = this.#learned.filter((address) => !this.#avoided.includes(address));
    const connect = (/** @type {string} */ at) => new Attempt(this.#dialer, origin, SEARCH_MS, at);
    const avoided = this.#avoided.filter((address) => this.#learned.includes(address));
    this.#search = this.#stopped ? new Search(connect, [], []) : new Search(connect, preferred, avoided);
    return this.#search;
  }
}
