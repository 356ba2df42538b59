/**
 * Each handler's number in Trace frames, as in wire/trace.go.
 * The error for an unknown handler lists the names in this order.
 */
declare const NUMBERS: {
    create: number;
    load: number;
    join: number;
    leave: number;
    disconnect: number;
    reconnect: number;
    rejoined: number;
    message: number;
    request: number;
    alarm: number;
    save: number;
    error: undefined;
    release: number;
    post: number;
    postFailed: number;
    do: number;
    every: number;
};
export type Handler = keyof typeof NUMBERS;
export type TracedHandler = Exclude<Handler, "error">;
/** The handlers that `serve` accepts. */
export declare const HANDLER_NAMES: string[];
/** Returns what the log calls a handler. @param {string} handler */
export declare const nameInLog: (handler: string) => string;
/** Returns a handler's number in Trace frames, or 0 if it has none. @param {Handler} handler */
export declare const handlerNumber: (handler: Handler) => number;
/** Returns the name of the handler with this number in Trace frames, or undefined if there is none. @param {number} number */
export declare const handlerWithNumber: (number: number) => string | undefined;
export {};
