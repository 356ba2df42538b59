import type { Log } from "../backend.js";
import type { Bucket } from "../store/store.js";
export type KnownRoom = {
    id: string;
    epoch: bigint;
};
export type CheckedBucket = Bucket & {
    hasThrown(error: unknown): boolean;
};
/** The file store/id is the quick way to recognize the store. If that is missing or has changed, the rooms decide. */
export declare class StoreIdentity {
    #private;
    /** @param {number} id @param {Log} log */
    constructor(id: number, log: Log);
    /** Records a room that the backend has opened in the confirmed store. @param {string} id @param {bigint} epoch */
    remember(id: string, epoch: bigint): void;
    /** Throws if the bucket is another store. @param {CheckedBucket} bucket @param {string} [room] the room that is about to be opened */
    confirm(bucket: CheckedBucket, room?: string): Promise<void>;
}
/**
 * Returns the epoch of the last backend that has opened a room and found or committed content there. It returns 0 if the room is
 * missing or damaged. A single state does not count, because a commit leaves one in the empty directory below a mount that has just
 * been lost.
 * @param {CheckedBucket} bucket @param {string} id
 * @param {boolean} countsDeleted only for a room without a row. With one, its deletion may have failed below a lost mount
 */
export declare function intactEpoch(bucket: CheckedBucket, id: string, countsDeleted: boolean): Promise<bigint>;
