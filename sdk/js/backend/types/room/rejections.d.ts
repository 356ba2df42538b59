export type OnRejection = (error: unknown) => void;
/**
 * Runs a function. A rejection that nothing handles, in the function or in anything that it starts, goes to `onRejection`.
 * @template T @param {OnRejection} onRejection @param {() => T} call
 */
export declare function catchRejections<T>(onRejection: OnRejection, call: () => T): T;
/**
 * Runs the SDK's own work. A handler may have caused it, but must not answer for the timers and connections that it creates.
 * @template T @param {() => T} call
 */
export declare function outsideHandlers<T>(call: () => T): T;
