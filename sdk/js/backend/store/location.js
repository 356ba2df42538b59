// Refuses a new store at a prefix or path that only looks like the intended one. sdk/store/location.go has the same rules.

import { ID_FOLDER, ID_NAME, SetupError } from "./store.js";
/** @import { Bucket } from "./store.js" */

/** The characters that print as nothing, except the two joiners, which some scripts and emoji need within a word. */
const INVISIBLE = /[\p{Cc}\p{Zl}\p{Zp}\u115f\u1160\u3164\uffa0]|\u034f|(?!\u200c|\u200d)\p{Cf}/u;
/** White space or a joiner at either end of a part of a path. */
const BLANK_AT_END = /(?<=^|\/)[\p{Zs}\p{Cf}]|[\p{Zs}\p{Cf}](?=\/|$)/u;

/**
 * Wraps a bucket so that it refuses to start a new store at a location with an invisible character, such as the CR of an env file. A store
 * that already exists there keeps working.
 * @param {string} location the prefix or path @param {Bucket} bucket @returns {Bucket}
 */
export function refuseHiddenLocation(location, bucket) {
  const [character] = INVISIBLE.exec(location) ?? BLANK_AT_END.exec(location) ?? [];
  if (!character) return bucket;

  const code = Number(character.codePointAt(0)).toString(16).toUpperCase().padStart(4, "0");
  const refusal = `${JSON.stringify(location)} has the invisible character U+${code}, so it would start a new, empty store; remove the character`;
  return {
    ...bucket,
    async create(folder, name, data) {
      if (folder === ID_FOLDER && name === ID_NAME && !await hasStore(bucket)) throw new SetupError(refusal);
      return bucket.create(folder, name, data);
    },
  };
}

/** @param {Bucket} bucket */
async function hasStore(bucket) {
  if (await bucket.read(ID_FOLDER, ID_NAME)) return true;
  const folders = await bucket.folders?.().catch((error) => {
    if (error.code !== "ENOENT") throw error;
  });
  return Boolean(folders?.some((folder) => folder.startsWith("room-")));
}
