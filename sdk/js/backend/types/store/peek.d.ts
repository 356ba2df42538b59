import type { Bucket } from "./store.js";
export type Extras = {
    /**
     * a file of the same folder to create no later than the new one, unless it exists
     */
    first?: {
        name: string;
        data: Buffer;
    };
    /**
     * asks for `after`. The database may then log the new file's content, so do not set it for game data
     */
    looksAfter?: boolean;
};
export type Creation = {
    /**
     * false if the file exists
     */
    created: boolean;
    /**
     * the other file's content at some time after the new file was created. It is absent if the bucket cannot
     * tell
     */
    peeked?: Buffer;
    /**
     * the folder's listing and the file store/id, from after the new file was
     * durable and visible to all. It is absent if the bucket cannot tell
     */
    after?: {
        files: string[];
        storeID?: Buffer;
    };
};
export type Listing = {
    files: string[];
    contents?: Map<string, Buffer>;
};
export type CreateAndPeek = (folder: string, name: string, data: Buffer, other?: string, extras?: Extras) => Promise<Creation>;
export type ListAndPeek = (folder: string) => Promise<Listing>;
/**
 * Registers a bucket's own implementations of `createAndPeek` and `listAndPeek`.
 * @param {Omit<Bucket, "delete">} bucket @param {CreateAndPeek} create @param {ListAndPeek} [list]
 */
export declare function allowPeeks(bucket: Omit<Bucket, "delete">, create: CreateAndPeek, list?: ListAndPeek): void;
/**
 * Creates a file, and reads the folder's file `other` if the bucket can do that in the same call.
 * @param {Bucket} bucket @param {string} folder @param {string} name @param {Buffer} data @param {string} [other] @param {Extras} [extras]
 * @returns {Promise<Creation>}
 */
export declare function createAndPeek(bucket: Bucket, folder: string, name: string, data: Buffer, other?: string, extras?: Extras): Promise<Creation>;
/** Lists a folder, and reads its newest record if the bucket can do that in the same call. @param {Bucket} bucket @param {string} folder @returns {Promise<Listing>} */
export declare function listAndPeek(bucket: Bucket, folder: string): Promise<Listing>;
