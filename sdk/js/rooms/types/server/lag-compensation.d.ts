import type { Frozen } from "../shared/types.js";
export type LagCompensationOptions = {
    /**
     * the names of the state's fields that clients interpolate, as in `smooth`
     */
    interpolate?: readonly string[];
    /**
     * the same for angles in radians
     */
    angles?: readonly string[];
    /**
     * how many milliseconds an input can look back, 500 by default
     */
    limit?: number;
};
/**
 * Lets the inputs of a `RealtimeRoom` read the state as it was on their sender's screen. Assign it to a public field, as in
 * `asSeen = lagCompensation({ interpolate: ["x", "y"] })`, and call `this.asSeen()`. The result is read-only. Outside an input, it is
 * `this.state`.
 * @param {LagCompensationOptions} [options]
 * @returns {<State>(this: { state: State }) => Frozen<State>}
 */
export declare function lagCompensation(options?: LagCompensationOptions): <State>(this: {
    state: State;
}) => Frozen<State>;
/** Returns the options of a room's field, or undefined if `lagCompensation` did not make it. @param {any} member */
export declare const lagCompensationOf: (member: any) => Required<LagCompensationOptions> | undefined;
