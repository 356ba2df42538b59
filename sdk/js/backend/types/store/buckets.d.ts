import type { Bucket } from "./store.js";
/**
 * Returns a bucket in an existing directory. The file system must support hard links.
 * @param {string} root @returns {Bucket}
 */
export declare function directoryBucket(root: string): Bucket;
