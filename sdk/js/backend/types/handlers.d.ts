export type Traits = {
    /**
     * the handler's number in Trace frames, as in wire/trace.go
     */
    number?: number;
    /**
     * the application passes the handler to the room's method of that name, and not to `serve`
     */
    isCallback?: boolean;
    /**
     * the room's next backend repeats a call of the handler
     */
    isRepeated?: boolean;
    /**
     * a timer calls the handler after each load, without any client's action
     */
    isTimer?: boolean;
    /**
     * the handler `error` sees the handler's exceptions, but cannot let the room go on
     */
    isUnrecoverable?: boolean;
};
/**
 * What the SDK knows of a handler: its number in traces, how the application supplies it, and how its calls are repeated or may fail.
 * @typedef {object} Traits
 * @property {number} [number] the handler's number in Trace frames, as in wire/trace.go
 * @property {boolean} [isCallback] the application passes the handler to the room's method of that name, and not to `serve`
 * @property {boolean} [isRepeated] the room's next backend repeats a call of the handler
 * @property {boolean} [isTimer] a timer calls the handler after each load, without any client's action
 * @property {boolean} [isUnrecoverable] the handler `error` sees the handler's exceptions, but cannot let the room go on
 */
/**
 * Gives the traits of each handler by its name. The error for an unknown handler lists the names in this order.
 * @satisfies {Record<string, Traits>}
 */
declare const TABLE: {
    create: {
        number: number;
        isRepeated: true;
        isUnrecoverable: true;
    };
    load: {
        number: number;
        isRepeated: true;
        isUnrecoverable: true;
    };
    join: {
        number: number;
        isRepeated: true;
    };
    leave: {
        number: number;
    };
    disconnect: {
        number: number;
    };
    reconnect: {
        number: number;
    };
    rejoined: {
        number: number;
        isTimer: true;
    };
    message: {
        number: number;
    };
    request: {
        number: number;
        isRepeated: true;
    };
    alarm: {
        number: number;
        isRepeated: true;
    };
    save: {
        number: number;
        isUnrecoverable: true;
    };
    error: {};
    release: {
        number: number;
    };
    post: {
        number: number;
    };
    postFailed: {
        number: number;
    };
    dryRun: {
        number: number;
    };
    do: {
        number: number;
        isCallback: true;
    };
    every: {
        number: number;
        isCallback: true;
        isTimer: true;
    };
    work: {
        number: number;
        isCallback: true;
    };
};
export type Handler = keyof typeof TABLE;
export type TracedHandler = Exclude<Handler, "error">;
/** @typedef {keyof typeof TABLE} Handler */
/** @typedef {Exclude<Handler, "error">} TracedHandler */
/** Returns a handler's row of the table, which is empty for an unknown name. @param {string} handler @returns {Traits} */
export declare const traitsOf: (handler: string) => Traits;
/** The names of the handlers that `serve` accepts, which are all but the callbacks. */
export declare const HANDLER_NAMES: string[];
/** Returns a handler's name in the log: "room.do" or "room.every" for a callback, and otherwise its own. @param {string} handler */
export declare const nameInLog: (handler: string) => string;
/** Returns a handler's number in Trace frames, or 0 if it has none. @param {Handler} handler */
export declare const handlerNumber: (handler: Handler) => number;
/** Returns the name of the handler with this number in Trace frames, or undefined if there is none. @param {number} number */
export declare const handlerWithNumber: (number: number) => string | undefined;
export {};
