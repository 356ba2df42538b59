import type { CredentialsSource } from "./s3-credentials.js";
/**
 * Runs an operation with a signal that aborts after DEADLINE_MS, and returns the operation's result.
 * @template T @param {(signal: AbortSignal) => Promise<T>} operation
 */
export declare function withDeadline<T>(operation: (signal: AbortSignal) => Promise<T>): Promise<T>;
/** One HTTP request to an S3 server, with all its attempts. Its constructor checks the address, and sends nothing. */
export declare class S3Request {
    #private;
    /** Whether the server may have executed an attempt that failed. */
    mayHaveSucceeded: boolean;
    /** Whether the last response had the header x-amz-version-id, which shows that the bucket has versioning. */
    hasVersion: boolean;
    /** @param {CredentialsSource} credentials @param {string} method @param {string} address with a sorted query @param {Buffer} [body] */
    constructor(credentials: CredentialsSource, method: string, address: string, body?: Buffer);
    /**
     * Sends the request, and returns the body of a successful response, or undefined if the response has the error status `expected`. It
     * retries temporary failures with backoff until the deadline or MAX_ATTEMPTS, refreshes rejected credentials once, and otherwise throws.
     * @param {AbortSignal} deadline @param {number} [expected]
     */
    run(deadline: AbortSignal, expected?: number): Promise<Buffer | undefined>;
}
