/** @import { ErrorContext } from "./reporter.js" */
import type { ErrorContext } from "./reporter.js";
export type RecentError = {
    at: number;
    function: string;
    user?: string;
    message: string;
};
/** The last exceptions of the rooms that have failed most recently on this backend. They outlast a room's unloading. */
export declare class RecentErrors {
    #private;
    /** @param {ErrorContext} context @param {string} message */
    add({ room, function: name, user }: ErrorContext, message: string): void;
    /** @param {string} room */
    of(room: string): RecentError[];
}
