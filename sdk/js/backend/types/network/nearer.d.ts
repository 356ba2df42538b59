/** The smallest gain in round trip that is worth a move to another node. A backend within NEAR_MS of its node need not probe. */
export declare const NEAR_MS = 10;
/** The time between two rounds of probes, and the timeout of a probe. */
export declare const INTERVAL_MS = 2000;
/**
 * Reports whether round trip `a` is so much shorter than `b` that a move is worthwhile: by more than NEAR_MS and a fifth of `b`.
 * @param {number} a @param {number} b
 */
export declare const isNearer: (a: number, b: number) => boolean;
/** Returns the time from a tunnel's start to its first probes: 0.5 to 1.5 INTERVAL_MS, at random, as backends lose a node together. */
export declare const firstDelay: () => number;
/**
 * Decides how long a nearer node must have been ready before the backend returns to it. That time doubles with each return that fails or
 * does not last, so that the backend does not follow a node that flaps. The object outlives the backend's tunnels.
 */
export declare class Backoff {
    #private;
    /** Returns a randomized time for which a node must have been ready before the next return. */
    wait(): number;
    /** Stores the time of a return to a nearer node, so that `lost` can tell whether the return has lasted. @param {number} now */
    returned(now: number): void;
    /** Doubles the wait before the next return to a nearer node, up to a limit, because a return has failed. */
    failed(): void;
    /**
     * Records that the tunnel has ended for another reason than a return to a nearer node. If the tunnel began with such a return, the wait
     * before the next one doubles if the tunnel has lasted less than LASTING_MS, and is reset otherwise.
     * @param {number} now
     */
    lost(now: number): void;
}
/**
 * Holds what one tunnel's probes have found out about other nodes, and decides which nodes to probe next and which one to move to. `own`
 * is always the round trip to the current node.
 */
export declare class Survey {
    #private;
    /**
     * Returns the addresses that this round probes: the new and the ready nearer nodes, and the far or unready ones whose pause is over. It
     * forgets the nodes that are not listed, and stores `own`.
     * @param {number} now @param {string[]} addresses @param {number} own
     */
    due(now: number, addresses: string[], own: number): string[];
    /**
     * Stores the result of a probe that `due` has asked for. For a ready node, it keeps the round trip among the last SAMPLES, and judges by
     * the shortest whether the node is far. It also notes the time if the node's readiness or that judgment has changed.
     * @param {number} now @param {string} address @param {number} [roundTrip] only if the node is ready
     */
    record(now: number, address: string, roundTrip?: number): void;
    /** Returns the shortest round trip of a node's last successful probes, or Infinity if there are none. @param {string} address */
    roundTrip(address: string): number;
    /** Resets the pauses of the nodes that were not ready, so that they are probed at once. Call it when the cluster's nodes change. */
    changed(): void;
    /**
     * Returns the address of the nearest ready node, if that is nearer than the current one and has been ready for the time `wait`.
     * Otherwise it returns undefined.
     * @param {number} own @param {number} wait
     */
    choice(own: number, wait: number): string | undefined;
}
