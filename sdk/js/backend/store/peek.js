// Lets a bucket do several of a room's calls in one round trip. A shortcut has the same effect as those calls in their order, so the
// fencing rules do not depend on it. sdk/store/peek.go has the peek of a create.

/** @import { Bucket } from "./store.js" */

/**
 * @typedef {object} Extras
 * @property {{ name: string, data: Buffer }} [first] a file of the same folder to create no later than the new one, unless it exists
 * @property {boolean} [looksAfter] asks for `after`. The database may then log the new file's content, so do not set it for game data
 */

/**
 * @typedef {object} Creation
 * @property {boolean} created false if the file exists
 * @property {Buffer} [peeked] the other file's content at some time after the new file was created. It is absent if the bucket cannot
 *   tell
 * @property {{ files: string[], storeID?: Buffer }} [after] the folder's listing and the file store/id, from after the new file was
 *   durable and visible to all. It is absent if the bucket cannot tell
 */

/** @typedef {{ files: string[], contents?: Map<string, Buffer> }} Listing a folder's files, perhaps with the content of its newest record */

/** @typedef {(folder: string, name: string, data: Buffer, other?: string, extras?: Extras) => Promise<Creation>} CreateAndPeek */
/** @typedef {(folder: string) => Promise<Listing>} ListAndPeek */

/**
 * The shortcuts, keyed by the bucket's function `create`. As properties of the bucket, they would be copied into a wrapper like
 * `{ ...bucket, create }`, and commits would bypass that wrapper.
 * @type {WeakMap<Bucket["create"], { create: CreateAndPeek, list?: ListAndPeek, original: Pick<Bucket, "read" | "list"> }>}
 */
const peekers = new WeakMap();

/**
 * Registers a bucket's own implementations of `createAndPeek` and `listAndPeek`.
 * @param {Omit<Bucket, "delete">} bucket @param {CreateAndPeek} create @param {ListAndPeek} [list]
 */
export function allowPeeks(bucket, create, list) {
  peekers.set(bucket.create, { create, list, original: { read: bucket.read, list: bucket.list } });
}

/** Returns a bucket's shortcuts, unless a wrapper has replaced one of the calls that they stand for. @param {Bucket} bucket */
function peekerOf({ create, read, list }) {
  const peeker = peekers.get(create);
  return peeker?.original.read === read && peeker.original.list === list ? peeker : undefined;
}

/**
 * Creates a file, and reads the folder's file `other` if the bucket can do that in the same call.
 * @param {Bucket} bucket @param {string} folder @param {string} name @param {Buffer} data @param {string} [other] @param {Extras} [extras]
 * @returns {Promise<Creation>}
 */
export async function createAndPeek(bucket, folder, name, data, other, extras) {
  const peeker = peekerOf(bucket);
  if (peeker) return peeker.create(folder, name, data, other, extras);
  if (extras?.first) await bucket.create(folder, extras.first.name, extras.first.data);
  return { created: await bucket.create(folder, name, data) };
}

/** Lists a folder, and reads its newest record if the bucket can do that in the same call. @param {Bucket} bucket @param {string} folder @returns {Promise<Listing>} */
export async function listAndPeek(bucket, folder) {
  return peekerOf(bucket)?.list?.(folder) ?? { files: await bucket.list(folder) };
}
