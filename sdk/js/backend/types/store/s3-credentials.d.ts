import type { S3Options } from "./s3.js";
export type Keys = {
    accessKey: string;
    secretKey: string;
    sessionToken?: string;
};
/** Provides an S3 bucket's region and keys. The keys come from the cached callback `credentials`, the options or the environment. */
export declare class CredentialsSource {
    #private;
    /** @param {S3Options} options */
    constructor(options: S3Options);
    /**
     * Returns the keys for the next request: the callback's, cached until shortly before they expire, or else the fixed ones, or else those
     * of the AWS variables. They are empty if none are configured. It throws if the callback fails and no valid keys are cached.
     * @param {AbortSignal} deadline @returns {Promise<Keys>}
     */
    get(deadline: AbortSignal): Promise<Keys>;
    /**
     * Drops keys that the server has rejected from the cache, and reports whether there is a callback, from which `get` may get other ones.
     * @param {Keys} keys
     */
    discard(keys: Keys): boolean;
    /** @param {URL} url */
    region(url: URL): string;
}
/**
 * Returns the headers of a request with AWS Signature Version 4. The URL's query must be sorted.
 * @param {Keys & { region?: string }} keys @param {string} method @param {URL} url @param {Record<string, string>} extra @param {string | Buffer} body @param {Date} now
 */
export declare function sign({ region, accessKey, secretKey, sessionToken }: Keys & {
    region?: string;
}, method: string, url: URL, extra: Record<string, string>, body: string | Buffer, now: Date): {
    "x-amz-content-sha256": string;
    "x-amz-date": string;
    "x-amz-security-token"?: string | undefined;
    authorization: string;
};
