import type { Bucket } from "./store.js";
/**
 * Keeps a new store from getting its ID if its location has a hidden character, such as the CR of an env file. A store that exists
 * there keeps working.
 * @param {string} location the prefix or path @param {Bucket} bucket @returns {Bucket}
 */
export declare function refuseHiddenLocation(location: string, bucket: Bucket): Bucket;
