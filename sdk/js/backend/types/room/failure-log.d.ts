import type { TracedHandler } from "../handlers.js";
export type Culprit = {
    handler: TracedHandler;
    source: string;
};
export type Entry = Culprit & {
    number: number;
    room: bigint;
    name: string;
    at: number;
};
/**
 * Names a failure, so that two backends list the same bug in the same way. A tracked function such as "match.leave" counts under the
 * handler `leave` even if `room.do` ran it, as it does for a user who has not returned after a move.
 * @param {TracedHandler} handler @returns {Culprit}
 */
export declare function culpritOf(handler: TracedHandler, source?: string): Culprit;
/** Has one entry for each room and function that has failed within KEEP_MS. When it is full, the functions share its space evenly. */
export declare class FailureLog {
    #private;
    /** @param {bigint} room @param {string} name the room's @param {Culprit} culprit */
    add(room: bigint, name: string, culprit: Culprit): void;
    /** Returns the entries whose number exceeds `number`, in order. @param {number} number */
    after(number: number): Entry[];
}
