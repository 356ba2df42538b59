// Decides when a backend returns to a nearer node. It has no I/O and no clock. sdk/internal/nearer has the same rules.
// All times are in milliseconds.

import { nthPause } from "../pacing/backoff.js";

/** The smallest gain in round trip that is worth a move to another node. A backend within NEAR_MS of its node need not probe. */
export const NEAR_MS = 10;
/** The time between two rounds of probes, and the timeout of a probe. */
export const INTERVAL_MS = 2000;
/** A backend returns to a node that has been ready for STEADY_MS plus a random part of SPREAD_MS, so that not all return at once. */
const STEADY_MS = 7000, SPREAD_MS = 4000;
/** Each return that fails, or lasts for less than LASTING_MS, doubles STEADY_MS, at most MAX_DOUBLINGS times. */
const LASTING_MS = 120_000, MAX_DOUBLINGS = 5;
/** How many of a node's last successful probes count. Their shortest round trip is its distance, so slow answers do no harm. */
const SAMPLES = 8;
// The pause before the next probe of a far or unready node is a fraction of the time that the node has been in that state. A busy node
// looks far too, so the first pauses are short.
const FAR_SHARE = 2, MAX_FAR_PAUSE_MS = 1_800_000;
const FAILURE_SHARE = 16, MAX_FAILURE_PAUSE_MS = 30_000;

/**
 * Reports whether round trip `a` is so much shorter than `b` that a move is worthwhile: by more than NEAR_MS and a fifth of `b`.
 * @param {number} a @param {number} b
 */
export const isNearer = (a, b) => b - a > Math.max(NEAR_MS, b / 5);

/** Returns the time from a tunnel's start to its first probes: 0.5 to 1.5 INTERVAL_MS, at random, as backends lose a node together. */
export const firstDelay = () => INTERVAL_MS * (0.5 + Math.random());

/**
 * Decides how long a nearer node must have been ready before the backend returns to it. That time doubles with each return that fails or
 * does not last, so that the backend does not follow a node that flaps. The object outlives the backend's tunnels.
 */
export class Backoff {
  #doublings = 0;
  /** When the backend moved to its current node as a nearer one, or undefined if the tunnel began otherwise. @type {number | undefined} */
  #returnedAt;

  /** Returns a randomized time for which a node must have been ready before the next return. */
  wait() {
    return nthPause(this.#doublings + 1, STEADY_MS) + SPREAD_MS * Math.random();
  }

  /** Stores the time of a return to a nearer node, so that `lost` can tell whether the return has lasted. @param {number} now */
  returned(now) {
    this.#returnedAt = now;
  }

  /** Doubles the wait before the next return to a nearer node, up to a limit, because a return has failed. */
  failed() {
    this.#doublings = Math.min(this.#doublings + 1, MAX_DOUBLINGS);
  }

  /**
   * Records that the tunnel has ended for another reason than a return to a nearer node. If the tunnel began with such a return, the wait
   * before the next one doubles if the tunnel has lasted less than LASTING_MS, and is reset otherwise.
   * @param {number} now
   */
  lost(now) {
    if (this.#returnedAt === undefined) return;
    if (now - this.#returnedAt < LASTING_MS) this.failed();
    else this.#doublings = 0;
    this.#returnedAt = undefined;
  }
}

class Candidate {
  /** The round trips of the last successful probes. @type {number[]} */
  roundTrips = [];
  /** Whether the last probe found the node ready, or undefined before the first. @type {boolean | undefined} */
  ready;
  /** Whether the node is measured, and no nearer than the current one. */
  far = false;
  /** When `ready` or `far` last changed. */
  since = 0;
  probedAt = 0;

  /** @param {number} now */
  isDue(now) {
    if (this.far) return now - this.probedAt >= Math.min((this.probedAt - this.since) / FAR_SHARE, MAX_FAR_PAUSE_MS);
    return this.ready || now - this.probedAt >= Math.min((this.probedAt - this.since) / FAILURE_SHARE, MAX_FAILURE_PAUSE_MS);
  }
}

/**
 * Holds what one tunnel's probes have found out about other nodes, and decides which nodes to probe next and which one to move to. `own`
 * is always the round trip to the current node.
 */
export class Survey {
  /** @type {Map<string, Candidate>} */
  #nodes = new Map();
  #own = 0;

  /**
   * Returns the addresses that this round probes: the new and the ready nearer nodes, and the far or unready ones whose pause is over. It
   * forgets the nodes that are not listed, and stores `own`.
   * @param {number} now @param {string[]} addresses @param {number} own
   */
  due(now, addresses, own) {
    this.#own = own;
    this.#nodes = new Map(addresses.map((address) => [address, this.#nodes.get(address) ?? new Candidate()]));
    return addresses.filter((address) => this.#nodes.get(address)?.isDue(now));
  }

  /**
   * Stores the result of a probe that `due` has asked for. For a ready node, it keeps the round trip among the last SAMPLES, and judges by
   * the shortest whether the node is far. It also notes the time if the node's readiness or that judgment has changed.
   * @param {number} now @param {string} address @param {number} [roundTrip] only if the node is ready
   */
  record(now, address, roundTrip) {
    const node = /** @type {Candidate} */ (this.#nodes.get(address)), ready = roundTrip !== undefined;
    if (ready) node.roundTrips = [...node.roundTrips, roundTrip].slice(-SAMPLES);
    const far = ready ? !isNearer(Math.min(...node.roundTrips), this.#own) : node.far;
    if (ready !== node.ready || far !== node.far) node.since = now;
    Object.assign(node, { ready, far, probedAt: now });
  }

  /** Returns the shortest round trip of a node's last successful probes, or Infinity if there are none. @param {string} address */
  roundTrip(address) {
    return Math.min(...this.#nodes.get(address)?.roundTrips ?? []);
  }

  /** Resets the pauses of the nodes that were not ready, so that they are probed at once. Call it when the cluster's nodes change. */
  changed() {
    for (const node of this.#nodes.values()) if (!node.ready) node.since = node.probedAt;
  }

  /**
   * Returns the address of the nearest ready node, if that is nearer than the current one and has been ready for the time `wait`.
   * Otherwise it returns undefined.
   * @param {number} own @param {number} wait
   */
  choice(own, wait) {
    let choice, shortest = own;
    for (const [address, node] of this.#nodes) {
      const roundTrip = this.roundTrip(address);
      if (!node.ready || node.far || !isNearer(roundTrip, own) || roundTrip >= shortest) continue;
      shortest = roundTrip;
      choice = node.probedAt - node.since >= wait ? address : undefined;
    }
    return choice;
  }
}
