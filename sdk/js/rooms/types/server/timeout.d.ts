export declare class FunctionTimeout extends Error {
    name: string;
}
/** @param {any} value @returns {value is PromiseLike<unknown>} */
export declare const isThenable: (value: any) => value is PromiseLike<unknown>;
/**
 * Settles like `pending`, or rejects with a FunctionTimeout. Error trackers group those by their message, so it has the function's name.
 * @param {Promise<unknown>} pending @param {number | undefined} ms @param {string} name
 */
export declare function withTimeout(pending: Promise<unknown>, ms: number | undefined, name: string): Promise<any>;
