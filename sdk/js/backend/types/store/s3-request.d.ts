import type { CredentialsSource } from "./s3-credentials.js";
/** Runs an operation with a signal that aborts at its deadline. @template T @param {(signal: AbortSignal) => Promise<T>} operation */
export declare function withDeadline<T>(operation: (signal: AbortSignal) => Promise<T>): Promise<T>;
/** One request with all its attempts. Its constructor checks the address, and sends nothing. */
export declare class S3Request {
    #private;
    /** Whether the server may have executed an attempt that failed. */
    mayHaveSucceeded: boolean;
    /** Whether the response has named a version of the file. */
    hasVersion: boolean;
    /** @param {CredentialsSource} credentials @param {string} method @param {string} address with a sorted query @param {Buffer} [body] */
    constructor(credentials: CredentialsSource, method: string, address: string, body?: Buffer);
    /**
     * Returns the body of the response, or undefined if the response has the status `expected`.
     * @param {AbortSignal} deadline @param {number} [expected]
     */
    run(deadline: AbortSignal, expected?: number): Promise<Buffer | undefined>;
}
