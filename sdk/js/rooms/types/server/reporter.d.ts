import type { Log } from "@trunkline/backend";
import type { Invocation } from "./run.js";
export type ErrorContext = {
    /**
     * the room's name, such as "match:42"
     */
    room: string;
    /**
     * the kind and the function, such as "match.view"
     */
    function: string;
    /**
     * the ID of the user who called, joined, left or viewed
     */
    user: string | undefined;
};
/** @import { Log } from "@trunkline/backend" */
/** @import { Invocation } from "./run.js" */
/**
 * Where an exception happened, as `onError` receives it.
 * @typedef {object} ErrorContext
 * @property {string} room the room's name, such as "match:42"
 * @property {string} function the kind and the function, such as "match.view"
 * @property {string | undefined} user the ID of the user who called, joined, left or viewed
 */
/** An error that knows its function and user. */
declare class SourcedError extends Error {
    #private;
    /** @param {string} problem follows the function's name @param {string} kind @param {Invocation} [invocation] @param {ErrorOptions} [options] */
    constructor(problem: string, kind: string, invocation?: Invocation, options?: ErrorOptions);
    get source(): {
        function: string;
        user: string | undefined;
    };
}
export declare class LateUseError extends SourcedError {
    /** @param {string} kind @param {Invocation} [invocation] */
    constructor(kind: string, invocation?: Invocation);
}
/** An exception or a timeout of one of the game's functions. Its `cause` is what the function threw. */
export declare class FunctionError extends SourcedError {
    /** @param {string} kind @param {Invocation} invocation @param {unknown} cause */
    constructor(kind: string, invocation: Invocation, cause: unknown);
    get timedOut(): boolean;
}
/** Tells the developer about mistakes in the game, through warnings in the log and the `onError` option. */
export declare class Reporter {
    #private;
    /** @param {Log} log @param {(error: unknown, context: ErrorContext) => unknown} [onError] */
    constructor(log: Log, onError?: (error: unknown, context: ErrorContext) => unknown);
    /** Logs a warning, once for each function and topic. @param {string} source @param {string} topic @param {string} text */
    warn(source: string, topic: string, text: string): void;
    /**
     * Calls `onError` without waiting for it, so that a slow or broken tracker cannot affect the room.
     * @param {unknown} error @param {ErrorContext} context what is known unless the error names its function
     */
    notify(error: unknown, context: ErrorContext): void;
}
export {};
