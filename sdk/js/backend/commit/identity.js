// Tells whether a bucket is still the store with which the backend has started. sdk/internal/commit/identity.go has the same rules.

import { readRoom } from "../store/inspect.js";
import { SEAL } from "../store/record.js";
import { CLOSED_PREFIX, ID_FOLDER, ID_NAME, folderName, formatID, readRecord, recordNumbers } from "../store/store.js";
/** @import { Log } from "../backend.js" */
/** @import { Bucket } from "../store/store.js" */

/** @typedef {{ id: string, epoch: bigint }} KnownRoom a room that the store should have, in this epoch or a later one */
/** @typedef {Bucket & { hasThrown(error: unknown): boolean }} CheckedBucket a bucket that recognizes its own errors */

/** The maximum number of rooms that a backend reads to recognize its store. */
const MAX_SAMPLE_ROOMS = 32;
const CHANGED = "the file store/id is missing or has changed, and the rooms are gone too; mount the store again, "
  + "or restart the backend and run `trunkline apps adopt-store`";

/** Recognizes the store by the file store/id. If that file is missing or has changed, it looks for known rooms instead. */
export class StoreIdentity {
  #id;
  #log;
  /** The rooms that the backend has opened last, newest first. @type {KnownRoom[]} */
  #opened = [];
  /** A different ID that another backend has written to this store's file store/id. @type {string | undefined} */
  #laterID;

  /** @param {number} id @param {Log} log */
  constructor(id, log) {
    this.#id = id;
    this.#log = log;
  }

  /**
   * Adds a room that the backend has opened in the confirmed store to the rooms by which it recognizes that store. Only the newest
   * MAX_SAMPLE_ROOMS are kept.
   * @param {string} id @param {bigint} epoch
   */
  remember(id, epoch) {
    this.#opened = [{ id, epoch }, ...this.#opened.filter((room) => room.id !== id)].slice(0, MAX_SAMPLE_ROOMS);
  }

  /**
   * Reads the file store/id, and throws if the bucket is another store or a closed one. A changed ID passes if the store still has a known
   * room. If the file is missing from a store that shows earlier use, it writes the file again.
   * @param {CheckedBucket} bucket @param {string} [room] the room that is about to be opened @param {Buffer} [known] the file, if it was just read
   */
  async confirm(bucket, room, known) {
    const wanted = room === undefined ? [] : [{ id: room, epoch: 0n }];
    const data = known ?? await bucket.read(ID_FOLDER, ID_NAME);
    if (data) await this.#acceptID(bucket, String(data).trim(), wanted);
    else await this.#restoreID(bucket, wanted);
  }

  /**
   * Writes the missing ID file again, and logs a warning. It throws instead if the bucket has no known room and shows no other earlier use,
   * like the empty directory below a lost mount.
   * @param {CheckedBucket} bucket @param {KnownRoom[]} wanted
   */
  async #restoreID(bucket, wanted) {
    const isSameStore = await hasAnyRoom(bucket, [...wanted, ...this.#opened]) || await wasUsed(bucket);
    if (!isSameStore) throw new Error(CHANGED);

    const created = await bucket.create(ID_FOLDER, ID_NAME, formatID(this.#id)); // another backend may be faster
    if (created) this.#log.warn("trunkline: the file store/id was missing, so this backend has written it again; keep it out of the store's clean-up");
  }

  /**
   * Throws unless the ID that was found in the store is acceptable: the backend's own, or one that it has accepted before. It also accepts,
   * remembers and logs a changed ID if the store contains a room that this backend has opened, in that epoch or a later one. A wrong store
   * may contain rooms too, so `wanted`, the room about to be opened, counts as evidence only if the backend has opened no room yet.
   * @param {CheckedBucket} bucket @param {string} found @param {KnownRoom[]} wanted
   */
  async #acceptID(bucket, found, wanted) {
    if (parseInt(found, 16) === this.#id || found === this.#laterID) return;
    if (!await hasAnyRoom(bucket, this.#opened.length ? this.#opened : wanted)) {
      throw new Error(found.startsWith(CLOSED_PREFIX) ? `the store is ${found.slice(0, 200)}` : CHANGED);
    }

    if (found === this.#laterID) return; // a concurrent call has accepted the same ID meanwhile
    this.#laterID = found;
    this.#log.warn("trunkline: the file store/id has changed, but the store has its rooms, so this backend goes on; "
      + "restart it, so that it shares rooms with the backends that have started since");
  }
}

/**
 * Reports whether the bucket contains the ID's folder, or an intact room among its first MAX_SAMPLE_ROOMS rooms. A directory keeps that
 * folder when the ID file is deleted. The result is false for a bucket that cannot list its folders.
 * @param {CheckedBucket} bucket
 */
async function wasUsed(bucket) {
  const folders = await bucket.folders?.() ?? [];
  if (folders.includes(ID_FOLDER)) return true;
  const ids = folders.flatMap((folder) => /^room-(.+)$/.exec(folder)?.[1] ?? []);
  return hasAnyRoom(bucket, ids.slice(0, MAX_SAMPLE_ROOMS).map((id) => ({ id, epoch: 0n })));
}

/** @param {CheckedBucket} bucket @param {KnownRoom[]} rooms */
async function hasAnyRoom(bucket, rooms) {
  for (const room of rooms) {
    const epoch = await intactEpoch(bucket, room.id, false);
    if (epoch && epoch >= room.epoch) return true;
  }
  return false;
}

/**
 * Returns the epoch of the last backend that has opened a room and found or committed content there. It returns 0 if the room is
 * missing or damaged, and also if that epoch has only one state record and no seal. A commit leaves just such a record in the empty
 * directory below a mount that has just been lost.
 * @param {CheckedBucket} bucket @param {string} id
 * @param {boolean} countsDeleted whether a deleted room counts too. Set it only for a room without a row in the cluster's table,
 *   because the deletion of a room that still has a row may have failed below a lost mount
 */
export async function intactEpoch(bucket, id, countsDeleted) {
  try {
    const folder = folderName(id), room = await readRoom(bucket, id);
    if (countsDeleted && room?.deleted) return room.epoch;
    if (!room?.content) return 0n;

    let states = 0;
    for (const number of recordNumbers(await bucket.list(folder))) {
      const record = await readRecord(bucket, folder, number);
      if (record?.epoch !== room.epoch) continue;
      if (record.kind === SEAL || states) return room.epoch;
      states++;
    }
  } catch (error) {
    if (bucket.hasThrown(error)) throw error;
  }
  return 0n;
}
