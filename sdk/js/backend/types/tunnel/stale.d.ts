/**
 * Decides whether an unreliable message would be stale by the time that it reaches the node. Node.js does not show the kernel's
 * queue, but the answer to a heartbeat confirms all bytes before it. internal/network/pipe/stale.go has the same times.
 */
export declare class StaleFilter {
    #private;
    /** @param {() => void} onDropping runs at the first drop after some seconds without one */
    constructor(onDropping: () => void);
    /** The round trip to the node without a queue, in milliseconds. It is infinite before the first answer. */
    get roundTrip(): number;
    /** Counts bytes that were queued for the node. @param {number} size */
    queued(size: number): void;
    /**
     * Whether the tunnel should end its batch with a heartbeat. Since the last heartbeat, there must have been an unreliable message,
     * PROBE_BYTES must have been queued, and PROBE_MS must have passed.
     */
    get needsHeartbeat(): boolean;
    heartbeatSent(): void;
    /**
     * Takes the answer to the oldest open heartbeat, as the node answers all in order. It updates the shortest round trip, counts the bytes
     * before that heartbeat as confirmed, and recomputes the capacity.
     */
    heartbeatAnswered(): void;
    /**
     * Returns whether to drop an unreliable message now, which is so if the tunnel was behind or dropping within STRICT_MS, and has more
     * unconfirmed bytes than it can deliver in time. The verdict lasts for VERDICT_MS. The call also asks for a heartbeat, and calls
     * `onDropping` when drops begin.
     */
    drops(): boolean;
}
