import type { Bucket } from "./store.js";
export type Creation = {
    /**
     * false if the file exists
     */
    created: boolean;
    /**
     * what the other file had at some time after the new file has taken its name. It is absent if the bucket cannot tell
     */
    peeked?: Buffer;
};
export type CreateAndPeek = (folder: string, name: string, data: Buffer, other: string) => Promise<Creation>;
/** Gives a bucket a faster way for `createAndPeek`. @param {Pick<Bucket, "create">} bucket @param {CreateAndPeek} peeker */
export declare const allowPeeks: (bucket: Pick<Bucket, "create">, peeker: CreateAndPeek) => undefined;
/**
 * Creates a file, and reads the folder's file `other` if the bucket can do that in the same call.
 * @param {Bucket} bucket @param {string} folder @param {string} name @param {Buffer} data @param {string} [other] @returns {Promise<Creation>}
 */
export declare function createAndPeek(bucket: Bucket, folder: string, name: string, data: Buffer, other?: string): Promise<Creation>;
