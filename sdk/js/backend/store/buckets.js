// The bucket in a directory.

import { randomUUID } from "node:crypto";
import * as fs from "node:fs";
import { link, mkdir, readdir, stat, unlink } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { refuseHiddenLocation } from "./location.js";
import { MAX_RECORD } from "./record.js";
import { ID_NAME, TEMP_PREFIX, recordName } from "./store.js";
/** @import { Bucket } from "./store.js" */

// Plain descriptors take much less time on the event loop than the FileHandles of node:fs/promises, and every commit opens three files.
const open = promisify(fs.open), close = promisify(fs.close), fstat = promisify(fs.fstat), fsync = promisify(fs.fsync);
const read = promisify(fs.read), writeFile = promisify(fs.writeFile);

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
    if (data) await writeFile(file, data);
    await fsync(file);
  } finally {
    await close(file);
  }
}

/** Reads a file, which never changes. @param {string} path */
async function readLimited(path) {
  const file = await open(path, "r");
  try {
    const { size } = await fstat(file);
    if (size > MAX_RECORD) throw new RangeError(`read ${path}: the file exceeds 64 MiB; restore the folder from a backup`);
    const data = Buffer.alloc(size);
    for (let length = 0; length < size;) {
      const { bytesRead } = await read(file, data, length, size - length, length);
      if (!bytesRead) return data.subarray(0, length);
      length += bytesRead;
    }
    return data;
  } finally {
    await close(file);
  }
}

/** The key that marks a bucket from `directoryBucket`, and a wrapper that copies its properties. */
export const IS_DIRECTORY = Symbol("isDirectory");

/**
 * Returns a bucket in an existing directory. The file system must support hard links.
 * @param {string} root @returns {Bucket}
 */
export function directoryBucket(root) {
  return refuseHiddenLocation(root, {
    location: root,
    ...{ [IS_DIRECTORY]: true }, // spread, because the key is not part of the public type
    async create(folder, name, data) {
      const dir = join(root, folder), temp = join(dir, TEMP_PREFIX + randomUUID());
      try {
        await sync(temp, data).catch(async (error) => {
          if (error.code !== "ENOENT") throw error;
          await mkdir(dir, 0o770).catch(ignore("EEXIST")); // the root is never created, so that a missing mount causes an error
          await sync(temp, data);
        });
        if (name === recordName(1) || name === ID_NAME) await sync(root);
        const created = await link(temp, join(dir, name)).then(() => true, ignore("EEXIST"));
        await sync(dir); // also for an existing file, because an earlier call may have failed here
        return created ?? false;
      } finally {
        await unlink(temp).catch(ignore("ENOENT"));
      }
    },
    read: (folder, name) => readLimited(join(root, folder, name)).catch(ignore("ENOENT")),
    // A missing mount must not look like a new room.
    list: async (folder) => await readdir(join(root, folder)).catch(ignore("ENOENT")) ?? stat(root).then(() => []),
    folders: async () => (await readdir(root, { withFileTypes: true })).filter((entry) => !entry.isFile()).map((entry) => entry.name),
    delete: (folder, name) => unlink(join(root, folder, name)).catch(ignore("ENOENT")),
  });
}
