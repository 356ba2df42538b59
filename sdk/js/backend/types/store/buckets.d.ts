import type { Bucket } from "./store.js";
/** The key that marks a bucket from `directoryBucket`, and a wrapper that copies its properties. */
export declare const IS_DIRECTORY: unique symbol;
/**
 * Returns a bucket in an existing directory. The file system must support hard links.
 * @param {string} root @returns {Bucket}
 */
export declare function directoryBucket(root: string): Bucket;
