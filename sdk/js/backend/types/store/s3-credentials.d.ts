import type { S3Options } from "./s3.js";
export type Keys = {
    accessKey: string;
    secretKey: string;
    sessionToken?: string;
};
/** The credentials of one bucket: from its callback, its fixed keys or the environment. */
export declare class CredentialsSource {
    #private;
    /** @param {S3Options} options */
    constructor(options: S3Options);
    /** Returns the keys for the next request. They are empty if none are configured. @param {AbortSignal} deadline @returns {Promise<Keys>} */
    get(deadline: AbortSignal): Promise<Keys>;
    /** Forgets keys that the server has rejected, and reports whether `get` may return other ones. @param {Keys} keys */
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
