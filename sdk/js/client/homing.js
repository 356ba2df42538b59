// Takes a session to the nearest of its nodes, once that node has been ready for a while.

import { CLOSE, GAP, GO_AWAY, UNRELIABLE } from "./codec.js";
import { addresses } from "./api.js";
import { timeoutSignal } from "./runtime.js";
/** @import { Frame } from "./codec.js" */
/** @import { Connection } from "./connection.js" */

const NEAR = 20; // a client with a shorter round trip, in milliseconds, sends no probes
const ROUND = 2000; // the average time between two rounds of probes, and the timeout of a probe
const SLOWEST_ROUND = 30_000; // the time between two rounds grows to this while no nearer node is ready
const SAMPLES = 3; // the probes whose shortest round trip counts, because the first one also opens a connection
const STEADY = 6, SPREAD = 8; // a node must be ready for STEADY rounds and a random part of SPREAD, so that clients do not move at once
const LASTING = 120_000; // a move that fails, or lasts less than this, doubles STEADY for its node
const SEARCH = 600_000; // how long a client waits for nodes that are down. The round trips of earlier probes count for as long
const LONG_SEARCH = 86_400_000; // how long it waits if it has had a nearer node
const TRIAL = 5000; // how long a new connection has to prove itself
const TRIAL_POLL = 25;

/** Reports whether the round trip `a` is so much shorter than `b` that a move pays. @param {number} a @param {number} b */
const isNearer = (a, b) => b - a > Math.max(10, b / 5);

/** Measures the round trip to one node. All rooms of the page share it. */
class Gauge {
  /** The round trips of the last successful probes. @type {number[]} */
  #samples = [];
  #probedAt = 0;
  /** @type {Promise<boolean> | undefined} */
  #ready;
  #node;

  /** @param {string} node */
  constructor(node) {
    this.#node = node;
  }

  get rtt() {
    return Math.min(...this.#samples);
  }

  /** Reports whether the node is known to be no nearer than `rtt`. @param {number} rtt */
  isFar(rtt) {
    if (Date.now() - this.#probedAt > SEARCH) this.#samples = []; // the client may be in another network by now
    return this.#samples.length === SAMPLES && !isNearer(this.rtt, rtt);
  }

  /** Resolves with whether the node is ready. It probes the node, unless another room has just done so. */
  isReady() {
    if (Math.abs(Date.now() - this.#probedAt) > ROUND * 0.7) {
      this.#probedAt = Date.now();
      this.#ready = this.#probe().catch(() => false);
    }
    return this.#ready;
  }

  async #probe() {
    const began = performance.now();
    const answer = await fetch(this.#node + "/readyz", { cache: "no-store", signal: timeoutSignal(ROUND) });
    if ((await answer.json()).status !== "ok") return false; // the node is not ready, or a proxy has answered in its place
    this.#samples = [...this.#samples, performance.now() - began].slice(-SAMPLES);
    return true;
  }
}

/** @type {Record<string, Gauge>} */
const gauges = {};
/** @param {string} node */
const gaugeOf = (node) => gauges[node] ??= new Gauge(node);

/** One connection of a session. @typedef {{ connection: Connection, node: string, began: number }} Visit */

/** @param {Visit} [visit] */
const rttOf = (visit) => visit?.connection.leastRTT ?? Infinity;

/** Decides when one session moves, and where to. */
export class Homing {
  #nodes;
  #move;
  /** The latest connection. @type {Visit | undefined} */
  #last;
  /** The nearest of the earlier connections. @type {Visit | undefined} */
  #home;
  /** The moves to each node that have failed or not lasted. @type {Record<string, number>} */
  #setbacks = {};

  /**
   * @param {string | string[]} nodes `auto` adds to its list later
   * @param {(node: string) => Promise<void>} move tries to replace the current connection
   */
  constructor(nodes, move) {
    this.#nodes = nodes;
    this.#move = move;
  }

  /** Looks for a nearer node while a connection lasts. @param {Connection} connection @param {string} own its node */
  async watch(connection, own) {
    const began = Date.now(), before = this.#last;
    if (before && began - before.began > LASTING) this.#setbacks[before.node] = 0;
    const home = this.#home = rttOf(before) < rttOf(this.#home) ? before : this.#home;
    this.#last = { connection, node: own, began };
    const extraRounds = Math.random() * SPREAD;
    /** The rounds in a row in which each node was ready. @type {Record<string, number>} */
    let streaks = {};
    let pause = ROUND, roundBegan = performance.now();
    while (await connection.wait(roundBegan + pause * (0.75 + Math.random() / 2) - performance.now())) {
      roundBegan = performance.now();
      const displaced = isNearer(rttOf(home), connection.leastRTT);
      if (connection.leastRTT < NEAR || Date.now() - began > (displaced ? LONG_SEARCH : SEARCH)) return;
      // The former node is never written off: it may be busy after its restart, or a name that will lead to a nearer node again.
      const candidates = addresses(this.#nodes).filter((node) => displaced && node === home?.node || node !== own && !gaugeOf(node).isFar(connection.leastRTT));
      const ready = await survey(connection, candidates);
      streaks = Object.fromEntries(ready.map((node) => [node, (streaks[node] ?? 0) + 1]));
      pause = ready.length ? ROUND : Math.min(pause + pause / 16, SLOWEST_ROUND);

      const [nearest] = ready.sort((a, b) => gaugeOf(a).rtt - gaugeOf(b).rtt), setbacks = this.#setbacks[nearest] ?? 0;
      if (!nearest || streaks[nearest] < STEADY * 2 ** setbacks + extraRounds) continue;
      this.#setbacks[nearest] = setbacks + 1; // until the move has lasted
      streaks[nearest] = 0;
      await this.#move(nearest);
    }
  }
}

/**
 * Returns the candidates that are ready and may be nearer than the connection's node, or none if the session cannot move.
 * @param {Connection} connection @param {string[]} candidates
 */
async function survey(connection, candidates) {
  for (let i = 0; i < SAMPLES; i++) { // with more samples of the own node, jitter does not make another one look nearer
    if (!candidates.length || !await connection.isMovable()) return [];
  }
  const ready = await Promise.all(candidates.map((node) => gaugeOf(node).isReady()));
  return candidates.filter((node, i) => ready[i] && !gaugeOf(node).isFar(connection.leastRTT));
}

/** Holds back the frames of a second connection until it is known to be able to replace the first without loss. */
export class Trial {
  /** @type {Required<Frame>[]} */
  frames = [];

  /** @param {Required<Frame>} frame */
  hold(frame) {
    if (!(frame.flags & UNRELIABLE)) this.frames.push(frame); // an unreliable message would be stale
  }

  /** Resolves with whether `next` is nearer than `current`, and has the session. @param {Connection} next @param {Connection} current */
  async passes(next, current) {
    const began = Date.now();
    for (let answers = 0; answers < SAMPLES && Date.now() - began < TRIAL && await next.wait(TRIAL_POLL);) {
      const movable = this.frames.length && await next.isMovable(); // the first frame confirms or refuses the join
      if (this.frames.some(({ type }) => type === GAP || type === GO_AWAY || type === CLOSE)) return false;
      if (movable && isNearer(next.leastRTT, current.leastRTT)) return true;
      if (movable) answers++;
    }
    return false;
  }
}
