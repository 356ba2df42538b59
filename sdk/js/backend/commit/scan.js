// Finds the stored rooms that have an alarm or unsent posts, for a cluster that lacks their reminders. wire/scan.go describes the frames,
// and sdk/internal/commit/scan.go has the same rules and limits.

import { createHash } from "node:crypto";
import { IS_DIRECTORY } from "../store/buckets.js";
import { isId, readRoom } from "../store/inspect.js";
/** @import { Log } from "../backend.js" */
/** @import { StoreMonitor } from "./monitor.js" */
/** @import { Bucket } from "../store/store.js" */

/** @typedef {{ id: bigint, alarm: number, retry: boolean }} DueRoom */
/** @typedef {DueRoom & { epoch?: bigint, isForeign?: boolean, isLarge?: boolean, error?: unknown }} ScannedRoom the result of reading one room, without its content */
/** @typedef {{ rooms: number, skipped: number, epoch: bigint, due: DueRoom[] }} Page */

export const CHECK_STORE = 8, CHECK_SCAN = 9;
const STORED = 2, UNREADABLE = 4;
const LISTS_ROOMS = 1, DIRECTORY = 2;
const MAX_DUE_ROOMS = 58, HEAD_SIZE = 25, DUE_ROOM_SIZE = 17;

/** The number of rooms that a scan reads concurrently. */
const BATCH = 8;
/** After a room of this size, a scan next to running rooms reads one room at a time, because hashing a batch would stall them. */
const LARGE_ROOM = 64 << 10;
/** Bounds a page, and so the work that is repeated after a crash. */
const PAGE_MS = 1000;
/** Follows a failed read, so that a store that fails only some reads gives few rooms a needless load. */
const FAILURE_PAUSE_MS = 1000;
/** How long the list of rooms is kept for the next page. */
const LIST_TTL_MS = 60_000;
/** The number of folder names that are parsed without letting the rooms run. */
const NAMES_PER_TURN = 2000;
const NO_ROOMS = new BigUint64Array();

/** @param {number} ms */
const sleep = (ms) => new Promise((resolve) => void setTimeout(resolve, ms).unref());

/** Scans a backend's store, one page at a time. Between pages it keeps only the room IDs. */
export class StoreScanner {
  #bucket;
  #store;
  #log;
  #hasRooms;
  /** The rooms after the last page, sorted. It is empty unless another page is expected. @type {BigUint64Array} */
  #rest = NO_ROOMS;
  /** @type {NodeJS.Timeout | undefined} */
  #expiry;
  /** A store of another app would otherwise log each of its rooms. */
  #hasLoggedForeign = false;
  /** The size of the next batch. It starts at 1, and grows by one after each batch without a large room. */
  #batchSize = 1;

  /** @param {Bucket} bucket @param {StoreMonitor} store its monitor @param {Log} log @param {() => boolean} hasRooms */
  constructor(bucket, store, log, hasRooms) {
    this.#bucket = bucket;
    this.#store = store;
    this.#log = log;
    this.#hasRooms = hasRooms;
  }

  /** Returns the response to CHECK_STORE. */
  describe() {
    const listsRooms = (this.#bucket.readOnly ?? this.#bucket).folders;
    return { code: STORED, user: Buffer.of((listsRooms ? LISTS_ROOMS : 0) | (IS_DIRECTORY in this.#bucket ? DIRECTORY : 0)) };
  }

  /**
   * Returns the response to CHECK_SCAN. It reports a store that is unreachable or has been replaced, so that an outage never looks like a
   * range without alarms.
   * @param {Buffer | undefined} app @param {bigint} from @returns {Promise<{ code: number, user?: Buffer }>}
   */
  async scan(app, from) {
    try {
      return { code: STORED, user: await this.#page(app, from) };
    } catch (error) {
      this.#log.warn("trunkline: cannot scan the store for alarms and unsent posts; the cluster will retry:", error);
      return { code: UNREADABLE };
    }
  }

  /** @param {Buffer | undefined} app @param {bigint} from */
  async #page(app, from) {
    let ids = await this.#takeList(from);
    /** @type {Page} */
    const page = { rooms: 0, skipped: 0, epoch: 0n, due: [] }, deadline = performance.now() + PAGE_MS;
    while (ids.length && page.due.length + BATCH <= MAX_DUE_ROOMS && performance.now() < deadline) {
      const batch = new Set(ids.subarray(0, this.#hasRooms() ? this.#batchSize : BATCH)); // a bucket may list a folder more than once
      await this.#scanBatch(app, [...batch], page);
      while (batch.has(ids[0])) ids = ids.subarray(1);
    }

    await this.#store.confirmID(); // below a lost mount, rooms are missing without any error
    if (ids.length) {
      this.#rest = ids;
      this.#expiry = setTimeout(() => this.#rest = NO_ROOMS, LIST_TTL_MS).unref();
    }
    return encodePage(page, ids.at(0));
  }

  /** Returns the IDs of the stored rooms from the given ID on. It lists the store unless the last page has ended there. @param {bigint} from */
  async #takeList(from) {
    const kept = this.#rest;
    this.#rest = NO_ROOMS;
    clearTimeout(this.#expiry);
    return kept[0] === from ? kept : listFrom(this.#bucket, from); // the monitor would take a long listing for a hung call
  }

  /**
   * Adds some rooms to a page, and then pauses for the running rooms or after a failed read.
   * @param {Buffer | undefined} app @param {bigint[]} ids @param {Page} page
   */
  async #scanBatch(app, ids, page) {
    const start = performance.now(), rooms = await Promise.all(ids.map((id) => this.#read(app, id)));
    const hasFailed = rooms.some(({ error }) => error && this.#store.hasThrown(error));
    if (hasFailed) await this.#store.confirmID();

    for (const room of rooms) this.#add(page, room);
    this.#batchSize = rooms.some(({ isLarge }) => isLarge) ? 1 : Math.min(this.#batchSize + 1, BATCH);
    if (hasFailed) await sleep(FAILURE_PAUSE_MS);
    else if (this.#hasRooms()) await sleep(performance.now() - start);
    else await nextTurn(); // a bucket in memory never yields to the tunnel's heartbeats
  }

  /** @param {Buffer | undefined} app @param {bigint} id @returns {Promise<ScannedRoom>} */
  async #read(app, id) {
    try {
      const { alarm, unsentPosts, name, epoch, content } = await readRoom(this.#store, id.toString(36)) ?? {};
      const isForeign = Boolean(app && name && !isNameOf(app, name, id)), isLarge = (content?.length ?? 0) > LARGE_ROOM;
      return { id, alarm: alarm && !alarm.retries ? alarm.time : 0, retry: Boolean(unsentPosts || alarm?.retries), epoch, isForeign, isLarge };
    } catch (error) {
      return { id, alarm: 0, retry: true, error };
    }
  }

  /** @param {Page} page @param {ScannedRoom} room */
  #add(page, room) {
    page.rooms++;
    if (room.epoch && room.epoch > page.epoch) page.epoch = room.epoch;
    if (!room.alarm && !room.retry) return;

    const label = room.id.toString(36), isCorrupt = room.error && !this.#store.hasThrown(room.error);
    if (isCorrupt) {
      this.#log.error(`trunkline: the store scan skips the corrupt room ${label}, so its alarm and posts are not scheduled:`, room.error);
    } else if (room.error) {
      this.#log.warn(`trunkline: the store scan cannot read room ${label}, so the cluster will load it to look for an alarm:`, room.error);
    } else if (room.isForeign && !this.#hasLoggedForeign) {
      this.#hasLoggedForeign = true;
      this.#log.warn(`trunkline: the store scan skips rooms that were stored under another app ID, such as ${label}; check the app's ID and the store's prefix`);
    }

    if (isCorrupt || room.isForeign) page.skipped++;
    else page.due.push(room);
  }
}

const nextTurn = () => new Promise((resolve) => void setImmediate(resolve));

/**
 * Returns the sorted IDs of a bucket's rooms from the given ID on. Unlike `listRooms`, it lets the rooms run while it parses the
 * names, and keeps 8 bytes for each room.
 * @param {Bucket} bucket @param {bigint} from
 */
async function listFrom(bucket, from) {
  const source = bucket.readOnly ?? bucket;
  if (!source.folders) throw new TypeError("the bucket has no method folders");

  const folders = await source.folders(), ids = new BigUint64Array(folders.length);
  let count = 0;
  for (const [i, folder] of folders.entries()) {
    if (i % NAMES_PER_TURN === NAMES_PER_TURN - 1) await nextTurn();
    const text = folder.slice("room-".length), id = folder.startsWith("room-") && isId(text) ? parseId(text) : -1n;
    if (id >= from) ids[count++] = id;
  }
  return ids.subarray(0, count).sort();
}

/** Parses an ID in two parts, because a number holds only 10 digits of base 36. @param {string} text */
const parseId = (text) => BigInt(parseInt(text.slice(0, -10) || "0", 36)) * 36n ** 10n + BigInt(parseInt(text.slice(-10), 36));

/** Reports whether a name gives this room ID in an app, as in wire.RoomOf. @param {Buffer} app @param {string} name @param {bigint} id */
const isNameOf = (app, name, id) => id === (isId(name) ? parseId(name) : createHash("sha256").update(app).update(name).digest().readBigUInt64BE());

/** @param {Page} page @param {bigint | undefined} next where the next page begins, unless this is the last */
function encodePage({ rooms, skipped, epoch, due }, next) {
  const bytes = Buffer.alloc(HEAD_SIZE + due.length * DUE_ROOM_SIZE);
  let at = bytes.writeBigUInt64BE(next ?? 0n);
  at = bytes.writeUInt8(Number(next === undefined), at);
  at = bytes.writeUInt32BE(rooms, at);
  at = bytes.writeUInt32BE(skipped, at);
  at = bytes.writeBigUInt64BE(epoch, at);
  for (const { id, alarm, retry } of due) {
    at = bytes.writeBigUInt64BE(id, at);
    at = bytes.writeBigUInt64BE(BigInt(alarm), at);
    at = bytes.writeUInt8(Number(retry), at);
  }
  return bytes;
}
