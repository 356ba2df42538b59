// Reads stored rooms for tools, and never writes. sdk/store/inspect.go is the twin of this file.

import { checkText } from "../checks.js";
import { checkState } from "./lost.js";
import { SEAL, STATE } from "./record.js";
import { ID_FOLDER, ID_NAME, MAX_NAME, TOMBSTONE, folderName, newestNameFile, readExpanded, readName, recordNumbers } from "./store.js";
/** @import { Alarm } from "./record.js" */
/** @import { Bucket, ReadOnlyBucket, State } from "./store.js" */

/**
 * What a store has of a room at one moment.
 * @typedef {object} RoomSnapshot
 * @property {string} id
 * @property {string} [name] absent if the store does not have it
 * @property {bigint} epoch that of the last backend that has opened the room
 * @property {Buffer} [content] absent if the room is deleted or has no commit yet
 * @property {Alarm} [alarm]
 * @property {string} [kind] absent if the room has none
 * @property {number} [unsentPosts] the number of posts that no target has confirmed yet, if any. A deleted room may have some
 * @property {number} [deadLetters] the number of failed posts that the room keeps for an operator, if any. A deleted room may have some
 * @property {boolean} deleted
 */

const MAX_READ_ATTEMPTS = 64;
const LARGEST_ID = (2n ** 64n - 1n).toString(36);

/** Compares room IDs as numbers. @param {string} a @param {string} b */
const compareIds = (a, b) => a.length - b.length || Number(a > b) - Number(a < b);

/** Reports whether a text is a room's ID in canonical form. Any other text is a name. @param {string} text */
export const isId = (text) => /^(0|[1-9a-z][0-9a-z]*)$/.test(text) && compareIds(text, LARGEST_ID) <= 0;

/**
 * Returns the IDs of a store's rooms in ascending order, including the deleted ones. It only reads. It throws if the bucket has no method
 * `folders`, or does not contain a store.
 * @param {Bucket} bucket @returns {Promise<string[]>}
 */
export async function listRooms(bucket) {
  const source = bucket.readOnly ?? bucket;
  const operation = bucket.location === undefined ? "list the store" : `list the store ${JSON.stringify(bucket.location)}`;
  if (!source.folders) throw new TypeError(`${operation}: the bucket has no method folders; add one, or read a room by its ID`);

  const folders = new Set(await source.folders());
  const ids = [...folders].map((folder) => /^room-(.*)$/.exec(folder)?.[1] ?? "").filter(isId);
  if (!ids.length && !await source.read(ID_FOLDER, ID_NAME)) throw new Error(`${operation}: it has neither rooms nor the file store/id`);
  return ids.sort(compareIds);
}

/**
 * Returns the last commit of a room, or undefined if no backend has stored the room. It only reads, so the room's
 * backend may go on committing meanwhile. An ID works with any bucket. For a name, it searches all rooms of `listRooms`, and throws if
 * several have that name. A deleted room has `deleted` set, and no content. It throws if the room's last commit is missing from the store.
 * @param {Bucket} bucket @param {string} nameOrId @returns {Promise<RoomSnapshot | undefined>}
 */
export async function readRoom(bucket, nameOrId) {
  const name = checkText("room", nameOrId, 1, MAX_NAME), source = bucket.readOnly ?? bucket;
  const id = isId(nameOrId) ? nameOrId : await findByName(source, await listRooms(bucket), name);
  const found = id && await readNewest(source, id);
  if (!found) return undefined;

  const { room, files } = found;
  const storedName = room.content && await readName(source, folderName(id), files); // otherwise the file may belong to a deleted room
  return storedName ? { ...room, name: storedName } : room;
}

/** @param {ReadOnlyBucket} bucket @param {string[]} ids @param {Buffer} name */
async function findByName(bucket, ids, name) {
  const found = [];
  for (const id of ids) {
    const file = newestNameFile(await bucket.list(folderName(id)));
    const data = file && await bucket.read(folderName(id), file);
    if (data && name.equals(data)) found.push(id);
  }
  if (found.length > 1) throw new Error(`read stored room: several apps share the store, and the rooms ${found.join(", ")} have this name; use an ID`);
  return found.at(0);
}

/**
 * Returns a room's newest state and the files of its folder, or undefined if the folder has no record. It lists and reads repeatedly,
 * because writers create and delete records meanwhile, and throws after MAX_READ_ATTEMPTS. docs/internals/design/store.md has the rules.
 * @param {ReadOnlyBucket} bucket @param {string} id
 */
async function readNewest(bucket, id) {
  const folder = folderName(id);
  let listed = 0; // the newest record of the previous listing
  let read = 0; // the record that `room` comes from
  let room;

  for (let attempt = 0; attempt < MAX_READ_ATTEMPTS; attempt++) {
    const files = await bucket.list(folder), newest = recordNumbers(files).at(-1);
    if (!newest) {
      if (await checkState(bucket, folder, files)) return undefined;
      continue;
    }
    if (room && newest === read) return { room, files };

    // A fast writer deletes a record before a distant reader gets it, so aim at the one that will be the newest by then.
    const target = listed && newest > listed ? newest + Math.floor((newest - listed) / 2) : newest;
    listed = newest;
    const later = await readRoomAt(bucket, id, files, target);
    if (!later) continue;

    // Return the earlier record if the same epoch has written a later one, which proves that its writer was not fenced. Otherwise the later
    // record becomes the candidate.
    if (room && later.epoch === room.epoch) return { room, files };
    room = later;
    read = target;
  }
  throw new Error(`read ${folder}: a record is missing; try again if a backend has the room, or else restore the folder from a backup`);
}

/**
 * Returns a snapshot of the room as of one record, or undefined if a writer has deleted a part of it. For a seal, it reads the state
 * record that the seal points to. A seal without one gives a snapshot without content.
 * @param {ReadOnlyBucket} bucket @param {string} id @param {string[]} files @param {number} number @returns {Promise<RoomSnapshot | undefined>}
 */
async function readRoomAt(bucket, id, files, number) {
  const newest = await readExpanded(bucket, folderName(id), number);
  if (!newest) return undefined;
  if (number === recordNumbers(files).at(-1) && !await checkState(bucket, folderName(id), files, newest)) return undefined;
  const { kind, epoch, previous } = newest;
  if (kind === SEAL && !previous) {
    const { content, outbox, kind: roomKind } = newest.state; // a deleted room has a name and a kind only with unsent posts or dead letters
    const identity = { ...outbox?.name && { name: outbox.name }, ...roomKind && { kind: roomKind } };
    // Each retry of a deleted room's posts replaces the tombstone with an opener's seal, which has no other source of posts.
    const deleted = String(content) === TOMBSTONE || Boolean(outbox?.posts.length || outbox?.deadLetters?.length);
    return { id, epoch, deleted, ...identity, ...countPosts(newest.state) };
  }

  const record = kind === SEAL ? await readExpanded(bucket, folderName(id), previous, number) : newest;
  if (record?.kind !== STATE) return undefined;
  const { content, alarm, kind: roomKind } = record.state;
  return { id, epoch, content, ...alarm && { alarm }, ...roomKind && { kind: roomKind }, ...countPosts(record.state), deleted: false };
}

/** @param {State} state */
const countPosts = ({ outbox }) => ({
  ...outbox?.posts.length && { unsentPosts: outbox.posts.length },
  ...outbox?.deadLetters?.length && { deadLetters: outbox.deadLetters.length },
});
