export type GraceChange = {
    roundTrip: number;
    from: number;
    to: number;
};
/**
 * The conclusion from a measured round trip to the node. `from` and `to` are the old and new grace periods that the backend asks for. They
 * are equal if asking for more would not help, because the node's own period is too short.
 * @typedef {{ roundTrip: number, from: number, to: number }} GraceChange
 */
/**
 * Decides from measured round trips which grace period a backend asks for on one tunnel: a longer one at once if two round trips no longer
 * fit, and a shorter one after SHORTEN_AFTER measurements. Infinity stands for the node's period. It has no clock and no I/O.
 */
export declare class GraceFitter {
    #private;
    /** @param {number} least @param {number} asked */
    constructor(least: number, asked: number);
    /**
     * Adds an answered heartbeat to the current measurement of the round trip. Once that is complete, it returns the change of the grace
     * period that the round trip calls for, if any.
     * @param {{ sent: number, answered: number, granted: number }} renewal
     * @returns {GraceChange | undefined}
     */
    observe({ sent, answered, granted }: {
        sent: number;
        answered: number;
        granted: number;
    }): GraceChange | undefined;
}
/** @param {import("../backend.js").Log} log @param {GraceChange} change */
export declare function logGraceChange(log: import("../backend.js").Log, { roundTrip, from, to }: GraceChange): void;
