/** @import { Refusal } from "../shared/errors.js" */
import type { Refusal } from "../shared/errors.js";
/** A room's rule for spectators, as `spectators` returns it. */
export declare class Spectators {
    /** @readonly */
    readonly check: () => unknown;
    /** @param {() => unknown} check */
    constructor(check: () => unknown);
}
/**
 * Lets users watch a room without joining it. Assign it to a field, as in `spectators = spectators(() => this.state.isPublic)`.
 * Spectators get the view, in which `isSpectator()` is true, and the events that go to all users.
 * @param {() => boolean | Refusal} check admits `this.user` by returning true. Like a view, it is synchronous and can only read. It runs
 *   again before each update, and ends the spectator's access when it returns false or a refusal
 */
export declare function spectators(check: () => boolean | Refusal): Spectators;
