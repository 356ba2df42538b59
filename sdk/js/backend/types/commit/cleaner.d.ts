import type { Bucket } from "../store/store.js";
/**
 * A room's bucket that deletes in the background, so that no acknowledgement waits for that. Fencing depends on the order of a room's
 * deletions but not on their time, so a failed deletion delays the later ones until it is repeated.
 * @implements {Bucket}
 */
export declare class Cleaner implements Bucket {
    #private;
    create: (folder: string, name: string, data: Buffer) => Promise<boolean>;
    read: (folder: string, name: string) => Promise<Buffer | undefined>;
    list: (folder: string) => Promise<string[]>;
    /** @param {Bucket} bucket */
    constructor(bucket: Bucket);
    /** @param {string} folder @param {string} name */
    delete(folder: string, name: string): Promise<void>;
    /**
     * Queues the creation of a room's marker, so that no acknowledgement waits for it, and no later deletion precedes it.
     * @param {string} folder @param {string} name
     */
    createInBackground(folder: string, name: string): void;
    /** Starts or resumes the queued deletions. It resolves when at most `left` files still wait, and rejects if a deletion fails. */
    drain(left?: number): Promise<void>;
}
