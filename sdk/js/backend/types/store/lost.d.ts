import type { ReadOnlyBucket } from "./store.js";
export type RecordHead = {
    kind: number;
    previous: number;
};
/**
 * Throws if a folder lacks its state. A listing is not atomic and may be old, so it takes two that agree. If they differ, it returns
 * false, and the caller starts over.
 * @param {ReadOnlyBucket} bucket @param {string} folder @param {string[]} files @param {RecordHead} [newest] the newest record in `files`
 */
export declare function checkState(bucket: ReadOnlyBucket, folder: string, files: string[], newest?: RecordHead): Promise<boolean>;
/**
 * Throws if a delta's missing base is lost. If a later record explains its absence, it returns undefined, and the caller starts over.
 * @param {ReadOnlyBucket} bucket @param {string} folder @param {number} newest the highest record number that the caller knows
 */
export declare function checkBase(bucket: ReadOnlyBucket, folder: string, newest: number): Promise<undefined>;
