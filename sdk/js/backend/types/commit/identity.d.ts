import type { Log } from "../backend.js";
import type { Bucket } from "../store/store.js";
export type KnownRoom = {
    id: string;
    epoch: bigint;
};
export type CheckedBucket = Bucket & {
    hasThrown(error: unknown): boolean;
};
/** Recognizes the store by the file store/id. If that file is missing or has changed, it looks for known rooms instead. */
export declare class StoreIdentity {
    #private;
    /** @param {number} id @param {Log} log */
    constructor(id: number, log: Log);
    /**
     * Adds a room that the backend has opened in the confirmed store to the rooms by which it recognizes that store. Only the newest
     * MAX_SAMPLE_ROOMS are kept.
     * @param {string} id @param {bigint} epoch
     */
    remember(id: string, epoch: bigint): void;
    /**
     * Reads the file store/id, and throws if the bucket is another store or a closed one. A changed ID passes if the store still has a known
     * room. If the file is missing from a store that shows earlier use, it writes the file again.
     * @param {CheckedBucket} bucket @param {string} [room] the room that is about to be opened @param {Buffer} [known] the file, if it was just read
     */
    confirm(bucket: CheckedBucket, room?: string, known?: Buffer): Promise<void>;
}
/**
 * Returns the epoch of the last backend that has opened a room and found or committed content there. It returns 0 if the room is
 * missing or damaged, and also if that epoch has only one state record and no seal. A commit leaves just such a record in the empty
 * directory below a mount that has just been lost.
 * @param {CheckedBucket} bucket @param {string} id
 * @param {boolean} countsDeleted whether a deleted room counts too. Set it only for a room without a row in the cluster's table,
 *   because the deletion of a room that still has a row may have failed below a lost mount
 */
export declare function intactEpoch(bucket: CheckedBucket, id: string, countsDeleted: boolean): Promise<bigint>;
