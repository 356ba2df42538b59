export declare class FunctionTimeout extends Error {
    name: string;
}
/** @param {any} value @returns {value is PromiseLike<unknown>} */
export declare const isThenable: (value: any) => value is PromiseLike<unknown>;
/** Settles like `pending`, or rejects with a FunctionTimeout. @param {PromiseLike<unknown>} pending @param {number | undefined} ms */
export declare function withTimeout(pending: PromiseLike<unknown>, ms: number | undefined): Promise<any> | PromiseLike<unknown>;
