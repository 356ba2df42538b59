import type { Bucket } from "./store.js";
export type S3Credentials = {
    accessKeyId: string;
    secretAccessKey: string;
    sessionToken?: string;
    expiration?: Date | string;
};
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
     * the bucket's region. The default is the region in a URL of Amazon S3. Next come the variables AWS_REGION
     * and AWS_DEFAULT_REGION, unless `accessKey` is set, and then "us-east-1"
     */
    region?: string;
    /**
     * the default for all keys is the variables AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN
     */
    accessKey?: string;
    secretKey?: string;
    /**
     * the token of a temporary `accessKey`
     */
    sessionToken?: string;
    /**
     * replaces the fixed keys. It is called again a minute before its
     * result expires, and when the server rejects the result
     */
    credentials?: () => S3Credentials | Promise<S3Credentials>;
};
/**
 * Returns a bucket on a server with the API of Amazon S3. The server must support PUT with If-None-Match, which Google Cloud Storage
 * does not. Each operation retries temporary failures for up to 10 seconds.
 * @param {S3Options} options @returns {Bucket}
 */
export declare function s3Bucket(options: S3Options): Bucket;
export type Versioning = {
    isVersioned?: () => Promise<boolean>;
};
/** @typedef {{ isVersioned?: () => Promise<boolean> }} Versioning */
/**
 * Warns if a bucket has versioning, and so keeps deleted files. Call it after the bucket has passed its check.
 * @param {Bucket & Versioning} bucket @param {Pick<Console, "warn">} log
 */
export declare function warnIfVersioned(bucket: Bucket & Versioning, log: Pick<Console, "warn">): Promise<void>;
