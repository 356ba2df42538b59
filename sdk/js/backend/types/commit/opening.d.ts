import type { BackgroundCreator, Bucket } from "../store/store.js";
/** @import { BackgroundCreator, Bucket } from "../store/store.js" */
/**
 * Wraps a bucket while a room is opened, to save two round trips: it can reuse a listing, and checks the store's ID during a listing.
 * @implements {Bucket}
 */
export declare class OpeningBucket implements Bucket {
    #private;
    /** An optional function that checks the store's ID. `list` calls it concurrently with each listing. */
    confirm: (() => Promise<void>) | undefined;
    create: (folder: string, name: string, data: Buffer) => Promise<boolean>;
    read: (folder: string, name: string) => Promise<Buffer | undefined>;
    delete: (folder: string, name: string) => Promise<void>;
    createInBackground: ((folder: string, name: string) => void) | undefined;
    /**
     * If true, the next `list` returns the previous listing, or an empty one if there was none, without asking the store. That is safe for
     * the first listing of `openStore`, which may be of any age anyway, because a backend can pause after it.
     */
    repeatsListing: boolean;
    /** @param {Bucket & BackgroundCreator} bucket one that has passed `checkStore` @param {() => Promise<void>} [confirm] */
    constructor(bucket: Bucket & BackgroundCreator, confirm?: () => Promise<void>);
    /** @param {string} folder */
    list(folder: string): Promise<string[]>;
}
