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
    /** Whether the tunnel should end its batch with a heartbeat. */
    get needsHeartbeat(): boolean;
    heartbeatSent(): void;
    /** Records the answer to the oldest open heartbeat. The node answers every heartbeat, in order. */
    heartbeatAnswered(): void;
    /** Returns whether to drop an unreliable message now. */
    drops(): boolean;
}
