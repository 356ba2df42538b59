// Decides which region a backend reports when it registers. sdk/region.go has the same rules.

import { isNearer } from "./nearer.js";

/** The region of a backend: the configured one, or else that of the nearest node that the backend has used. */
export class BackendRegion {
  #configured;
  /** The name of the backend's region: the configured one, or else the one adopted from a node. It is empty if that node reported none. */
  #name;
  /**
   * The address and the measured round trip of the node whose region the backend has adopted.
   * @type {{ remote: string, roundTrip: { least: number } } | undefined}
   */
  #source;

  /** @param {Buffer} configured */
  constructor(configured) {
    this.#configured = configured.length > 0;
    this.#name = configured;
  }

  /** The shortest measured round trip to the node whose region the backend has adopted, or 0 if there is no such node. */
  get distance() {
    return this.#source?.roundTrip.least ?? 0;
  }

  /**
   * Returns the configured or adopted region to send when registering at a node, or undefined to make the backend adopt that node's region.
   * Only a backend without a configured region gets undefined: at its first node, and at a node that is not clearly farther than the one
   * whose region it has adopted. If the round trip is unknown, only that same node qualifies, and only while the region is empty.
   * @param {string} [remote] @param {number} [roundTrip] if it is known
   */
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
