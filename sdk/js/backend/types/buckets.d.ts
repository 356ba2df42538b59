import type { Bucket } from "./store.js";
/**
 * Returns a bucket in an existing directory. The file system must support hard links.
 * @param {string} root @returns {Bucket}
 */
export declare function directoryBucket(root: string): Bucket;
export type S3Options = {
    /**
     * the bucket's address, such as "https://games.s3.eu-west-1.amazonaws.com" or "http://localhost:9000/games"
     */
    url: string;
    /**
     * a folder within the bucket, such as "chess"
     */
    prefix?: string;
    /**
     * the bucket's region, "us-east-1" by default
     */
    region?: string;
    accessKey: string;
    secretKey: string;
};
/**
 * Returns a bucket on a server with the API of Amazon S3. The server must support PUT with If-None-Match.
 * @param {S3Options} options @returns {Bucket}
 */
export declare function s3Bucket(options: S3Options): Bucket;
/**
 * Returns the headers of a request with AWS Signature Version 4. The URL's query must be sorted.
 * @param {S3Options} options @param {string} method @param {URL} url @param {Record<string, string>} extra @param {string | Buffer} body @param {Date} now
 */
export declare function sign({ region, accessKey, secretKey }: S3Options, method: string, url: URL, extra: Record<string, string>, body: string | Buffer, now: Date): {
    "x-amz-content-sha256": string;
    "x-amz-date": string;
    authorization: string;
};
