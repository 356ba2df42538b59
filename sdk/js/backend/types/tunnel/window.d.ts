/** Sums the bytes that a receiver has taken within a sliding period, and derives a window size from them. */
export declare class Deliveries {
    #private;
    /** Adds a delivery's bytes, drops those older than `ms`, and returns the remaining total. @param {number} size @param {number} ms */
    add(size: number, ms: number): number;
    /**
     * Records a delivery, and returns the new window size: twice the bytes that were delivered in the last round trip, at most MAX_WINDOW.
     * It counts at most MAX_ROUND_TRIP_MS as the round trip. For one below MIN_ROUND_TRIP_MS, it records nothing and returns 0.
     * @param {number} size @param {number} roundTrip
     */
    windowAfter(size: number, roundTrip: number): number;
}
/**
 * The flow-control window of one HTTP response. It sums the bytes of the unacknowledged messages, which are numbered from 1, and says
 * when the sender must wait. If allowed, it grows for a distant receiver, and borrows from a budget that the tunnel's responses share.
 */
export declare class ResponseWindow {
    #private;
    /** @param {{ overdraft: number, tunnel: { borrowed: number } }} uplink is told what the window borrows @param {boolean} grows */
    constructor(uplink: {
        overdraft: number;
        tunnel: {
            borrowed: number;
        };
    }, grows: boolean);
    get full(): boolean;
    /** @param {number} size */
    sent(size: number): void;
    /** @param {number} seq */
    acknowledged(seq: number): void;
    /** Gives this window's share of MAX_BORROWED back, so that the tunnel's other responses can use it. */
    close(): void;
}
