// Decides which region a backend reports when it registers. sdk/region.go has the same rules.

import { isNearer } from "./nearer.js";

/** The region of a backend: the configured one, or else that of the nearest node that the backend has used. */
export class BackendRegion {
  #configured;
  /** The region's name. It is empty if the node has not reported one. */
  #name;
  /** The tunnel to the node whose region the backend has adopted. @type {{ remote: string, roundTrip: { least: number } } | undefined} */
  #source;

  /** @param {Buffer} configured */
  constructor(configured) {
    this.#configured = configured.length > 0;
    this.#name = configured;
  }

  /** The round trip to the node whose region the backend has adopted, or 0. */
  get distance() {
    return this.#source?.roundTrip.least ?? 0;
  }

  /** Returns the region for a registration, or undefined to take the node's. @param {string} [remote] @param {number} [roundTrip] if it is known */
  nameAt(remote, roundTrip) {
    if (this.#configured) return this.#name;
    if (!this.#source) return undefined;
    const takes = roundTrip === undefined ? !this.#name.length && remote === this.#source.remote : !isNearer(this.distance, roundTrip);
    return takes ? undefined : this.#name;
  }

  /**
   * Adopts the region of a tunnel's node as the backend's, and remembers that node's address and round trip.
   * @param {import("../tunnel/tunnel.js").Tunnel} tunnel @param {string} remote
   */
  take({ nodeRegion, heartbeatTime }, remote) {
    this.#name = nodeRegion;
    this.#source = { remote, roundTrip: heartbeatTime };
  }
}
