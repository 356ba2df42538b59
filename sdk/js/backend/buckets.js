// The bucket in a directory.

import { randomUUID } from "node:crypto";
import { link, mkdir, open, readFile, readdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { MAX_RECORD } from "./record.js";
import { ID_NAME, TEMP_PREFIX, recordName } from "./store.js";
/** @import { Bucket } from "./store.js" */

/** Returns a callback for `catch` that ignores one error code. @param {string} code */
const ignore = (code) => (/** @type {NodeJS.ErrnoException} */ error) => {
  if (error.code !== code) throw error;
  return undefined;
};

/** Syncs a directory, or writes and syncs a new file. @param {string} path @param {Buffer} [data] */
async function sync(path, data) {
  if (!data && process.platform === "win32") return; // Windows cannot sync a directory
  const file = await open(path, data ? "wx" : "r", 0o660);
  try {
    if (data) await file.writeFile(data);
    await file.sync();
  } finally {
    await file.close();
  }
}

/**
 * Returns a bucket in an existing directory. The file system must support hard links.
 * @param {string} root @returns {Bucket}
 */
export function directoryBucket(root) {
  return {
    location: root,
    async create(folder, name, data) {
      const dir = join(root, folder), temp = join(dir, TEMP_PREFIX + randomUUID());
      await mkdir(dir, 0o770).catch(ignore("EEXIST")); // the root is never created, so that a missing mount causes an error
      if (name === recordName(1) || name === ID_NAME) await sync(root);
      try {
        await sync(temp, data);
        const created = await link(temp, join(dir, name)).then(() => true, ignore("EEXIST"));
        await sync(dir); // also for an existing file, because an earlier call may have failed here
        return created ?? false;
      } finally {
        await rm(temp, { force: true });
      }
    },
    async read(folder, name) {
      const path = join(root, folder, name), info = await stat(path).catch(ignore("ENOENT"));
      if (info && info.size > MAX_RECORD) throw new RangeError(`read ${path}: the file exceeds 64 MiB; restore the folder from a backup`);
      return readFile(path).catch(ignore("ENOENT"));
    },
    // A missing mount must not look like a new room.
    list: async (folder) => await readdir(join(root, folder)).catch(ignore("ENOENT")) ?? stat(root).then(() => []),
    delete: (folder, name) => rm(join(root, folder, name), { force: true }),
  };
}
