// Detects a room whose state is missing, as in a file-level copy of a store in use. sdk/store/lost.go is the twin of this file, and
// docs/internals/design/store.md explains the rules.

import { newestMarker, newestNameFile, recordNumbers } from "./files.js";
import { STATE } from "./record.js";
/** @import { ReadOnlyBucket } from "./store.js" */

/** @typedef {{ kind: number, previous: number }} RecordHead */

/** @param {string[]} files */
const newestNumber = (files) => recordNumbers(files).at(-1) ?? 0;

/** Reports whether a listing shows that a state is missing. @param {string[]} files @param {RecordHead} [newest] its newest record */
function lacksState(files, newest) {
  const last = newestNumber(files), marked = newestMarker(files);
  if (!last || !newest) return Boolean(marked || newestNameFile(files)); // a seal precedes both files, and the newest record is never deleted
  if (newest.kind === STATE) return false;
  if (newest.previous) return !recordNumbers(files).includes(newest.previous);
  return marked > last; // after a deletion, the newest record has a higher number than any marker
}

/**
 * Throws if a folder lacks its state. A listing is not atomic and may be old, so it takes two that agree. If they differ, it returns
 * false, and the caller starts over.
 * @param {ReadOnlyBucket} bucket @param {string} folder @param {string[]} files @param {RecordHead} [newest] the newest record in `files`
 */
export async function checkState(bucket, folder, files, newest) {
  if (!lacksState(files, newest)) return true;
  const again = await bucket.list(folder);
  if (newestNumber(again) !== newestNumber(files) || !lacksState(again, newest)) return false;
  throw lostError(folder);
}

/**
 * Throws if a delta's missing base is lost. If a later record explains its absence, it returns undefined, and the caller starts over.
 * @param {ReadOnlyBucket} bucket @param {string} folder @param {number} newest the highest record number that the caller knows
 */
export async function checkBase(bucket, folder, newest) {
  if (newestNumber(await bucket.list(folder)) === newest) throw lostError(folder);
  return undefined;
}

/** @param {string} folder */
const lostError = (folder) => new Error(`open ${folder}: a record is missing, so the room's state is lost, as after copying the files of a store in use; ` +
  `restore the folder ${folder} from another backup, or accept the loss with 'trunkline store discard ${folder.slice("room-".length)} --store STORE'`);
