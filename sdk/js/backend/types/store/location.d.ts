import type { Bucket } from "./store.js";
/**
 * Wraps a bucket so that it refuses to start a new store at a location with an invisible character, such as the CR of an env file. A store
 * that already exists there keeps working.
 * @param {string} location the prefix or path @param {Bucket} bucket @returns {Bucket}
 */
export declare function refuseHiddenLocation(location: string, bucket: Bucket): Bucket;
