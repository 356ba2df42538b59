/** The bytes that a receiver has taken lately. */
export declare class Deliveries {
    #private;
    /** Records a delivery, and returns the total of the last `ms`. @param {number} size @param {number} ms */
    add(size: number, ms: number): number;
    /**
     * Records a delivery, and returns the new window size: twice the bytes that were delivered in the last round trip.
     * @param {number} size @param {number} roundTrip
     */
    windowAfter(size: number, roundTrip: number): number;
}
/** Counts the unacknowledged messages of one response, which are numbered from 1. */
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
