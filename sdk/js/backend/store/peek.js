// Lets a bucket create one file and read another in one call, so that a commit needs no second call. sdk/store/peek.go is the twin.

/** @import { Bucket } from "./store.js" */

/**
 * @typedef {object} Creation
 * @property {boolean} created false if the file exists
 * @property {Buffer} [peeked] the other file's content at some time after the new file was created. It is absent if the bucket cannot
 *   tell
 */

/** @typedef {(folder: string, name: string, data: Buffer, other: string) => Promise<Creation>} CreateAndPeek */

/**
 * The implementations of createAndPeek, keyed by the bucket's function `create`. As a property of the bucket, the implementation would be
 * copied into a wrapper like `{ ...bucket, create }`, and commits would bypass that wrapper.
 * @type {WeakMap<Bucket["create"], CreateAndPeek>}
 */
const peekers = new WeakMap();

/** Registers a bucket's own implementation of `createAndPeek`. @param {Pick<Bucket, "create">} bucket @param {CreateAndPeek} peeker */
export const allowPeeks = (bucket, peeker) => void peekers.set(bucket.create, peeker);

/**
 * Creates a file, and reads the folder's file `other` if the bucket can do that in the same call. It returns whether the file was new,
 * and the other file's content if that was read.
 * @param {Bucket} bucket @param {string} folder @param {string} name @param {Buffer} data @param {string} [other] @returns {Promise<Creation>}
 */
export async function createAndPeek(bucket, folder, name, data, other) {
  const peeker = peekers.get(bucket.create);
  return peeker && other ? peeker(folder, name, data, other) : { created: await bucket.create(folder, name, data) };
}
