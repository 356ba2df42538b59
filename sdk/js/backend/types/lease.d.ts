/**
 * A moment on two clocks. The monotonic clock stops while the machine is suspended, and the wall clock may be set back.
 * @typedef {{ monotonic: number, wall: number }} Moment
 */
export type Moment = {
    monotonic: number;
    wall: number;
};
/** @returns {Moment} */
export declare const now: () => Moment;
/** The time for which the backend may run its rooms. It ends when either clock reaches the deadline. */
export declare class Lease {
    #private;
    /** The limit for every grant. A node of an older release grants more, which would outlast the grace period at the next node. */
    longest: number;
    /** @param {number} [grace] the milliseconds of the grace period for which the backend asks */
    constructor(grace?: number);
    get held(): boolean;
    /** Records a granted renewal. @param {Moment} sent when the backend asked for it @param {number} ms */
    extend(sent: Moment, ms: number): void;
    end(): void;
    /** Resolves at the next renewal, or when the signal aborts. @param {AbortSignal} signal @returns {Promise<void>} */
    renewed(signal: AbortSignal): Promise<void>;
}
