import type { Bucket } from "./store.js";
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
};
export type CreateAndPeek = (folder: string, name: string, data: Buffer, other: string) => Promise<Creation>;
/** Registers a bucket's own implementation of `createAndPeek`. @param {Pick<Bucket, "create">} bucket @param {CreateAndPeek} peeker */
export declare const allowPeeks: (bucket: Pick<Bucket, "create">, peeker: CreateAndPeek) => undefined;
/**
 * Creates a file, and reads the folder's file `other` if the bucket can do that in the same call. It returns whether the file was new,
 * and the other file's content if that was read.
 * @param {Bucket} bucket @param {string} folder @param {string} name @param {Buffer} data @param {string} [other] @returns {Promise<Creation>}
 */
export declare function createAndPeek(bucket: Bucket, folder: string, name: string, data: Buffer, other?: string): Promise<Creation>;
