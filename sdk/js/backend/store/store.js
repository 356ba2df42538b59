// Commits a room's content to a bucket that all backends share. The epoch fences earlier backends.
// docs/internals/design/store.md explains the rules and the format, which the Go package sdk/store shares.

import { isUtf8 } from "node:buffer";
import { randomBytes, randomInt } from "node:crypto";
import { checkText } from "../checks.js";
import { StateEncoder, expandDelta } from "./delta.js";
import { isMarker, isNameFile, markFiles, markerName, newestMarker, newestNameFile, recordName, recordNumbers } from "./files.js";
import { checkBase, checkState } from "./lost.js";
import { createAndPeek } from "./peek.js";
import { CHECKSUM_SIZE, SEAL, STATE, decodeRecord, encodeRecord } from "./record.js";
/** @import { StoredOutbox, StoredSenders } from "../posts/posts.js" */
/** @import { Listing } from "./peek.js" */
/** @import { Alarm, StoredRecord } from "./record.js" */
/** @import { Rope } from "./rope.js" */

/**
 * Holds immutable files in folders. Each call must see the effects of all calls that have returned, on any machine.
 * @typedef {object} Bucket
 * @property {string} [location] the path or URL, for error messages
 * @property {(folder: string, name: string, data: Buffer) => Promise<boolean>} create writes a file atomically and durably, or returns false if it exists
 * @property {(folder: string, name: string) => Promise<Buffer | undefined>} read returns a file if it exists
 * @property {(folder: string) => Promise<string[]>} list returns the names of a folder's files
 * @property {(folder: string, name: string) => Promise<void>} delete removes a file if it exists
 * @property {() => Promise<string[]>} [folders] returns the names of all folders, for `listRooms`
 * @property {ReadOnlyBucket} [readOnly] replaces the bucket in `listRooms` and `readRoom`, if its own reads may write
 */

/** @typedef {{ createInBackground?: (folder: string, name: string) => void }} BackgroundCreator a bucket that can queue the creation of an empty file */

/** @typedef {Pick<Bucket, "read" | "list" | "folders">} ReadOnlyBucket */

/** @typedef {{ client: string, seq: number }} Message one message. `client` is the client ID in hex, followed by the user ID */

/**
 * The data of one commit.
 * @typedef {object} State
 * @property {Uint8Array} [content] the application's data
 * @property {Message[]} [handled] the last message of each client that `content` includes
 * @property {Message[]} [failed] messages that made a handler throw
 * @property {Buffer} [requests] the encoded list of the requests with an Idempotency-Key that `content` includes
 * @property {Alarm} [alarm] the room's alarm
 * @property {string} [kind] the room's kind
 * @property {StoredOutbox} [outbox] the room's unsent posts. It is absent if the room has never posted
 * @property {StoredSenders} [senders] the last post of each sender that `content` includes
 * @property {string[]} [connected] the players who were connected, each as 16 hexadecimal digits. It is absent if they are unknown
 * @property {string} [name] the room's name, if it is known. The room keeps the first name that was committed
 */

/** @typedef {Omit<State, "content"> & { content?: Uint8Array | Rope }} NewState a State to write. With a Rope, only its changes are written */

/** @typedef {{ number: number, base: number }} Version the number of a state, and that of its base if it is a delta. 0 means none */

/** @typedef {Pick<State, "requests" | "outbox" | "senders" | "kind">} Remains the parts of a state that outlive its deletion. `kind` stays only with unsent posts */

/** @typedef {{ record: Buffer, base: number, name?: string }} Pending a record to create, after the file with the room's new name if it has one */

export { newestNameFile, recordName, recordNumbers };

const MAX_OPEN_ATTEMPTS = 32;
/** How long a replaced base stays, so that a distant reader that has just read a delta can still fetch it. */
const RETIRE_MS = 2000;
const NO_VERSION = { number: 0, base: 0 };
/**
 * The file with the room's name in UTF-8. The room's ID follows from the name, so all writers agree and need no fencing. A writer other
 * than the room's first appends its seal's number, so that a paused deletion cannot remove the name of a later room.
 */
const NAME_FILE = "name";
export const MAX_NAME = 64;
/** The content that distinguishes a deleted room from one without a commit. */
export const TOMBSTONE = "deleted";
/** The start of the name of a temporary file, which a crash can leave behind. */
export const TEMP_PREFIX = "tmp-";

/** The buckets that have passed `checkStore`. `openStore` omits its own test of them, which can take a second on Cloudflare R2. */
const checked = new WeakSet();
/** Marks a wrapper of a bucket that has passed `checkStore`. @param {Bucket} bucket */
export const assumeChecked = (bucket) => void checked.add(bucket);

/** The room has a later writer. The caller must give up the room. */
export class FencedError extends Error {
  /** @param {string} folder @param {bigint} [storedEpoch] */
  constructor(folder, storedEpoch) {
    super(`write ${folder}: a later backend has opened the room`);
    this.name = "FencedError";
    /** The higher epoch that `openStore` has found. */
    this.storedEpoch = storedEpoch;
  }
}

/** @param {string} room */
export function folderName(room) {
  if (!/^[0-9a-z]{1,13}$/.test(room)) throw new TypeError("open stored room: invalid room ID; pass room.id");
  return `room-${room}`;
}

/** @param {string} folder @param {number} number @returns {never} */
function failAsDamaged(folder, number) {
  throw new Error(`open ${folder}: record ${number} is damaged; restore the folder from a backup`);
}

/**
 * Returns a record unless it is missing. It does not expand a delta.
 * @param {ReadOnlyBucket} bucket @param {string} folder @param {number} number @param {Buffer} [known] its file, if that was read already
 */
export async function readRecord(bucket, folder, number, known) {
  const data = known ?? await bucket.read(folder, recordName(number));
  return data && (decodeRecord(data, folder) ?? failAsDamaged(folder, number));
}

/**
 * Like `readRecord`, but also reads a delta's base, and returns the whole state. It returns undefined if a writer has deleted the base
 * meanwhile, and throws if the base is lost.
 * @param {ReadOnlyBucket} bucket @param {string} folder @param {number} number
 * @param {number} newest the highest record number that the caller knows @param {Buffer} [known] as for `readRecord`
 * @returns {Promise<StoredRecord | undefined>}
 */
export async function readExpanded(bucket, folder, number, newest = number, known = undefined) {
  const record = await readRecord(bucket, folder, number, known), delta = record?.delta;
  if (!delta) return record;

  const base = await bucket.read(folder, recordName(delta.base));
  if (base && !decodeRecord(base, folder)) failAsDamaged(folder, delta.base);
  if (!base?.subarray(-CHECKSUM_SIZE).equals(delta.checksum)) return checkBase(bucket, folder, newest);
  return { ...record, state: expandDelta(delta, base, folder) ?? failAsDamaged(folder, number) };
}

/**
 * Returns the room's name, unless it has none or a deletion has removed it.
 * @param {ReadOnlyBucket} bucket @param {string} folder @param {string[]} files @param {Buffer} [known] the newest name file, if it was read already
 */
export async function readName(bucket, folder, files, known) {
  const file = newestNameFile(files), data = file && (known ?? await bucket.read(folder, file));
  if (!data) return undefined;
  if (!data.length || data.length > MAX_NAME || !isUtf8(data)) throw new Error(`open ${folder}: the file ${file} is damaged; write the room's name to it`);
  return String(data);
}

/** The file store/id contains the store's ID as 8 hexadecimal digits and a newline. */
export const ID_FOLDER = "store", ID_NAME = "id";
/** @param {number} id */
export const formatID = (id) => Buffer.from(`${id.toString(16).padStart(8, "0")}\n`);

/** Begins the text that `trunkline store copy` puts in place of the ID. The rest says what to do. */
export const CLOSED_PREFIX = "not for backends: ";

/** A bucket is unusable, and the message says what to do. */
export class SetupError extends Error {}

/** Verifies that a bucket can be read, written and listed, and returns its ID. The first check creates a random ID. @param {Bucket} bucket */
export async function checkStore(bucket) {
  const operation = bucket.location === undefined ? "check the store" : `check the store ${JSON.stringify(bucket.location)}`;
  let data, overwrites;
  try {
    if (!await bucket.read(ID_FOLDER, ID_NAME)) {
      await bucket.create(ID_FOLDER, ID_NAME, formatID(await markedID(bucket) || randomInt(1, 2 ** 32)));
    }
    data = await bucket.read(ID_FOLDER, ID_NAME); // another backend may have been faster
    if (!data) throw new Error("the new file store/id is missing");
    // This write proves the permission, and must fail. Equal bytes could pass for a retry of the first write.
    overwrites = await bucket.create(ID_FOLDER, ID_NAME, Buffer.from(`${data}\n`));
    await bucket.list(ID_FOLDER);
  } catch (cause) {
    if (cause instanceof SetupError) throw new Error(`${operation}: ${cause.message}`, { cause });
    const reason = cause instanceof Error ? cause.message : cause;
    throw new Error(`${operation}: ${reason}; make sure that the directory or bucket exists, and that this process may read, write and list it`, { cause });
  }
  if (overwrites) throw new Error(`${operation}: the bucket overwrites existing files; use a server that supports If-None-Match`);
  const text = String(data).trim(), id = /^[0-9a-f]{1,8}$/i.test(text) && parseInt(text, 16);
  if (text.startsWith(CLOSED_PREFIX)) throw new Error(`${operation}: it is ${text.slice(0, 200)}`);
  if (!id) throw new Error(`${operation}: the file store/id is damaged; delete it, and start the backend again`);
  checked.add(bucket);
  return id;
}

/** Returns the ID with which the newest mark begins, in case a cleanup has deleted only store/id, or 0. @param {Bucket} bucket */
async function markedID(bucket) {
  const files = await Promise.resolve(bucket.list(ID_FOLDER)).catch(() => []); // `create` has the better error for an unusable store
  const newest = markFiles(files).at(-1);
  const mark = newest && await bucket.read(ID_FOLDER, newest);
  return parseInt(/^[0-9a-f]{8}\b/.exec(String(mark))?.[0] ?? "0", 16);
}

/** @param {State} state @returns {Remains} */
const remainsOf = ({ requests, outbox, senders, kind }) => ({ ...requests && { requests }, ...outbox && { outbox }, ...senders && { senders }, ...kind && { kind } });

/** Reports whether a room was ever opened, even if it was deleted since. @param {string[]} files those of its folder */
export const isStored = (files) => recordNumbers(files).length > 0 || files.some((file) => isNameFile(file) || isMarker(file));

/**
 * Waits for both, and returns the result of `call`. If both fail, it throws the error of `step`.
 * @template T @param {unknown} step @param {Promise<T>} call
 */
export async function alongside(step, call) {
  await Promise.allSettled([step, call]);
  await step;
  return call;
}

/**
 * Fences all earlier writers of a room, and returns the last committed state. The state is empty if the room has no commit.
 * It throws a FencedError if the room was opened with a higher epoch, and another error if its last commit is missing.
 * @param {Bucket} bucket @param {string} room the value of `room.id` @param {bigint} epoch
 * @returns {Promise<{ writer: Writer, state: State }>}
 */
export function openStore(bucket, room, epoch) {
  return openListed(bucket, room, epoch, {});
}

/**
 * Acts like `openStore`.
 * @param {Bucket} bucket @param {string} room @param {bigint} epoch
 * @param {object} how
 * @param {Listing} [how.listing] replaces the first listing. It may be of any age, because a backend could pause after that anyway
 * @param {(storeID?: Buffer) => Promise<void>} [how.confirm] checks the store with each further listing. It gets store/id if that was read
 * @returns {Promise<{ writer: Writer, state: State }>}
 */
export async function openListed(bucket, room, epoch, { listing, confirm }) {
  const folder = folderName(room), list = () => alongside(confirm?.(), bucket.list(folder));
  for (let attempt = 0; attempt < MAX_OPEN_ATTEMPTS; attempt++) {
    const { files: before, contents } = listing && !attempt ? listing : { files: await list() };
    const nameFile = newestNameFile(before), last = recordNumbers(before).at(-1) ?? 0, known = contents?.get(recordName(last));
    const newest = last ? await readExpanded(bucket, folder, last, last, known) : { kind: SEAL, epoch, previous: 0, state: {} };
    if (!newest) continue;
    if (newest.epoch > epoch) throw new FencedError(folder, newest.epoch);
    if (!await checkState(bucket, folder, before, newest)) continue;
    // The seal takes the number that the previous writer needs for its next commit. Its random content distinguishes it from the
    // seal of a paused opener with the same number and epoch.
    const current = newest.kind === SEAL ? newest.previous : last;
    const remains = current ? {} : remainsOf(newest.state); // those of a deleted room pass from seal to seal
    const seal = { name: recordName(last + 1), data: encodeRecord(SEAL, epoch, current, { content: randomBytes(16), ...remains }) };
    // An unchecked bucket must be tested before the listing, and unsent posts must stay out of the database's log.
    const looksAfter = checked.has(bucket) && !remains.outbox;
    const { created, peeked, after } = await createAndPeek(bucket, folder, seal.name, seal.data, nameFile, { looksAfter });
    if (!created) continue;
    // Equal bytes could pass for a retry of the first write.
    const overwrites = !checked.has(bucket) && await bucket.create(folder, seal.name, encodeRecord(SEAL, epoch, current, {}));
    if (after) await confirm?.(after.storeID);
    const files = after?.files ?? await list(), older = recordNumbers(files);
    const highest = older.pop();
    // While this process was paused, a writer may have used and deleted the number. The seal then fences nothing.
    if (highest !== last + 1) continue;
    if (overwrites) throw new Error(`open ${folder}: the bucket overwrites existing files; use a server that supports If-None-Match`);
    /** @type {Pick<StoredRecord, "kind" | "state" | "delta"> | undefined} */
    let loaded = { kind: STATE, state: remains };
    // The newest record cannot have been replaced, because no other has followed it.
    if (current) loaded = current === last ? newest : await readExpanded(bucket, folder, current, highest);
    if (loaded?.kind !== STATE) continue;
    const base = loaded.delta?.base ?? 0;
    // The order matters: a writer's own seal must be gone before the seal that has taken its next number.
    for (const number of older) if (number !== current && number !== base) await bucket.delete(folder, recordName(number));
    const knownName = newestNameFile(files) === nameFile ? peeked : undefined;
    const name = current ? await readName(bucket, folder, files, knownName) : undefined; // without a state, the file may belong to a deleted room
    const state = name ? { ...loaded.state, name } : loaded.state;
    const marked = current && newestMarker(files); // without a state, the marker belongs to a deleted room
    const numbers = { next: last + 2, current: { number: current, base }, previous: NO_VERSION };
    return { writer: new Writer(bucket, folder, epoch, seal, numbers, name, marked), state };
  }
  throw new Error(`open ${folder}: a record is missing, or another backend keeps writing the room; try again`);
}

/** Commits the states of one room in one epoch. */
export class Writer {
  #bucket;
  #folder;
  #epoch;
  #seal;
  #numbers;
  #name;
  /** The number of the room's marker, or 0. */
  #marked;
  #busy = false;
  /** The record that a failed `create` may have written. @type {Pending | undefined} */
  #pending;
  #encoder = new StateEncoder();
  #deleting = false;
  /** The files that are left to remove once the tombstone is stored. @type {string[] | undefined} */
  #obsolete;
  /** @type {Remains | undefined} */
  #remains;

  /**
   * @param {Bucket} bucket @param {string} folder @param {bigint} epoch
   * @param {{ name: string, data: Buffer }} seal the writer's own seal, which the next writer deletes
   * @param {{ next: number, current: Version, previous: Version }} numbers of the next record and of the two newest states
   * @param {string} [name] what the folder has as the room's name
   * @param {number} [marked] the number of the room's marker
   */
  constructor(bucket, folder, epoch, seal, numbers, name, marked = 0) {
    this.#bucket = bucket;
    this.#folder = folder;
    this.#epoch = epoch;
    this.#seal = seal;
    this.#numbers = numbers;
    this.#name = name;
    this.#marked = marked;
  }

  /** How often the room was opened since its last commit, including this writer's open. */
  get opensSinceCommit() {
    return this.#numbers.next - 1 - this.#numbers.current.number;
  }

  /** What the writer's tombstone has, once that is stored. */
  get remains() {
    return this.#remains;
  }

  /** Stores a state durably. After an error it may be stored too. The caller can commit again, except after a FencedError. @param {NewState} state */
  commit(state) {
    return this.#exclusively("commit", async () => {
      if (this.#deleting) throw new Error(`commit ${this.#folder}: the room was deleted; open it again`);
      await this.#finishPending();
      const name = state.name && this.#takesName(state.name) ? String(checkText("name", state.name, 1, MAX_NAME)) : undefined;
      this.#pending = { ...this.#encoder.encode(this.#numbers.next, this.#epoch, this.#numbers.current.number, state), name };
      await this.#create(this.#pending);
      if (!this.#marked) await this.#createMarker();
    });
  }

  /**
   * Removes the room's states and its name. One small record stays, which fences earlier writers. After an error the room is whole or
   * deleted, and the caller can delete again, except after a FencedError.
   * @param {Buffer} [requests] the keyed requests that the next open returns
   * @param {Omit<Remains, "requests">} [posts] what the next open returns of the room's posts. To change it, open the room and delete it again
   */
  delete(requests, posts) {
    return this.#exclusively("delete", async () => {
      this.#deleting = true;
      this.#obsolete ??= await this.#createTombstone({ ...posts, requests });
      const files = this.#obsolete;
      for (; files.length; files.shift()) await this.#bucket.delete(this.#folder, files[0]);
    });
  }

  /** @param {string} operation @param {() => Promise<void>} write */
  async #exclusively(operation, write) {
    if (this.#busy) throw new Error(`${operation} ${this.#folder}: another commit is running; await it first`);
    this.#busy = true;
    try {
      await write();
    } finally {
      this.#busy = false;
    }
  }

  /** A number gets only one content. Otherwise a retry could succeed after a successor has loaded and deleted the first try. */
  async #finishPending() {
    if (this.#pending) await this.#create(this.#pending);
  }

  /**
   * Commits a seal that refers to no state, and returns the files that this makes obsolete. It lists them before the commit, whose
   * success then proves that none belongs to a later writer.
   * @param {Remains} remains
   */
  async #createTombstone(remains) {
    await this.#finishPending();
    const files = await this.#bucket.list(this.#folder), records = recordNumbers(files).filter((number) => number < this.#numbers.next);
    this.#pending = { record: encodeRecord(SEAL, this.#epoch, 0, { ...remains, content: Buffer.from(TOMBSTONE) }), base: 0 };
    await this.#create(this.#pending);
    this.#remains = remains;
    const others = new Set(files.filter((file) => isNameFile(file) || isMarker(file) || file.startsWith(TEMP_PREFIX)));
    if (this.#marked) others.add(markerName(this.#marked)); // it may still be being written in the background
    return [...records.map(recordName), ...others];
  }

  /**
   * Marks the room as saved. The marker follows the state, so that a crashed first commit leaves none. The commit has succeeded by then,
   * so after an error the next commit tries again.
   */
  async #createMarker() {
    const { number } = this.#numbers.current, bucket = /** @type {Bucket & BackgroundCreator} */ (this.#bucket);
    try {
      if (bucket.createInBackground) bucket.createInBackground(this.#folder, markerName(number));
      else await bucket.create(this.#folder, markerName(number), Buffer.alloc(0));
      this.#marked = number;
    } catch {
      // #marked stays 0
    }
  }

  /** A room keeps its first name. One that is only the room's ID gives way to another, whose file sorts later. @param {string} name */
  #takesName(name) {
    return !this.#name || name !== this.#name && `room-${this.#name}` === this.#folder;
  }

  get #nameFile() {
    return this.#seal.name === recordName(1) ? NAME_FILE : `${NAME_FILE}-${this.#seal.name}`;
  }

  /** @param {Pending} pending */
  async #create({ record, base, name }) {
    const bucket = this.#bucket, folder = this.#folder, { next, current, previous } = this.#numbers;
    // Deleting first keeps the deletions in order, and leaves no third state after a crash.
    if (previous.number && previous.number !== current.base) await bucket.delete(folder, recordName(previous.number));
    const extras = name ? { first: { name: this.#nameFile, data: Buffer.from(name) } } : undefined; // a crash must not leave the content without it
    const { created, peeked } = await createAndPeek(bucket, folder, recordName(next), record, this.#seal.name, extras);
    const stored = created || (await bucket.read(folder, recordName(next)))?.equals(record);
    // The number may have been free only because a later writer has deleted the seal there.
    if (!stored || !(peeked ?? await bucket.read(folder, this.#seal.name))?.equals(this.#seal.data)) throw new FencedError(folder);
    this.#numbers = { next: next + 1, current: { number: next, base }, previous: current };
    this.#name = name ?? this.#name;
    this.#pending = undefined;
    if (previous.base && previous.base !== current.base) retire(bucket, folder, previous.base);
  }
}

/** Deletes a replaced base after RETIRE_MS. If that fails, the next opener deletes it. @param {Bucket} bucket @param {string} folder @param {number} number */
function retire(bucket, folder, number) {
  const remove = async () => bucket.delete(folder, recordName(number));
  setTimeout(() => remove().catch(() => {}), RETIRE_MS).unref();
}
