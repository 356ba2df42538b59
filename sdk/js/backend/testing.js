// @trunkline/backend/testing has the kit that tests handlers, in the folder testing, and the test of a Bucket, in this file. The Go
// packages sdk/sdktest and sdk/store/buckettest are their twins.

/// <reference types="node" preserve="true" />

import { randomBytes } from "node:crypto";
import { setImmediate as nextTurn } from "node:timers/promises";

export { startApp } from "./testing/app.js";

/** @template [RoomData=any] @typedef {import("./testing/app.js").TestApp<RoomData>} TestApp */
/** @typedef {import("./testing/app.js").Access} Access */
/** @typedef {import("./testing/app.js").KitOptions} KitOptions */
/** @typedef {import("./testing/app.js").TestContext} TestContext */
/** @typedef {import("./testing/app.js").TestOptions} TestOptions */
/** @typedef {import("./testing/app.js").User} User */
/** @typedef {import("./testing/player.js").Player} Player */
/** @typedef {import("./testing/player.js").PlayerEvents} PlayerEvents */
/** @typedef {import("./store/store.js").Bucket} Bucket */

const LARGE_FILE = 5 << 20, WRITERS = 8;
/** The number of files in the test of listings, which is more than most servers return on one page. */
const MANY_FILES = 1100;

/** @param {unknown} condition @param {string} problem @returns {asserts condition} */
function expect(condition, problem) {
  if (!condition) throw new Error(problem);
}

/**
 * Runs WRITERS calls concurrently, and returns their results. Unlike Promise.all, it waits for all of them before it rejects.
 * @template T @param {(writer: number) => Promise<T>} call
 */
async function concurrently(call) {
  const calls = Array.from({ length: WRITERS }, (_, writer) => call(writer));
  await Promise.allSettled(calls);
  return Promise.all(calls);
}

/** @param {string[]} names @param {(name: string) => Promise<void>} call */
const forEach = (names, call) => concurrently(async (writer) => {
  for (let i = writer; i < names.length; i += WRITERS) await call(names[i]);
});

/** The folder in which one rule of buckets is tested. Its methods write through one instance of the bucket, and read through a second. */
class Folder {
  /** @param {Bucket} first @param {Bucket} second @param {string} name */
  constructor(first, second, name) {
    this.first = first;
    this.second = second;
    this.name = name;
  }

  /** @param {string} name @param {string | Buffer} data */
  async create(name, data = "") {
    const created = await this.first.create(this.name, name, Buffer.from(data));
    expect(created === true, `create of the new file ${name} returned ${created}, want true`);
  }

  /** @param {string} name */
  async delete(name) {
    await this.first.delete(this.name, name);
  }

  /** @param {string} name @param {string | Buffer} data */
  async createAndRead(name, data) {
    await this.create(name, data);
    await this.expectData(name, data);
  }

  /** @param {string} name @param {string | Buffer} want */
  async expectData(name, want) {
    const got = await this.second.read(this.name, name);
    expect(Buffer.isBuffer(got), `read of the file ${name} returned no Buffer`);
    expect(got.equals(Buffer.from(want)), `read of the file ${name} returned ${got.length} bytes that differ from the ${Buffer.byteLength(want)} written`);
  }

  /** @param {string} name */
  async expectMissing(name) {
    expect(await this.second.read(this.name, name) === undefined, `read of the missing file ${name} did not return undefined`);
  }

  /** @param {string[]} want in ascending order */
  async expectNames(...want) {
    const got = await this.second.list(this.name);
    expect(Array.isArray(got), "list returned no array");
    const describe = (/** @type {string[]} */ names) => `${names.length} names that start with ${JSON.stringify(names.slice(0, 3))}`;
    expect(JSON.stringify(got.toSorted()) === JSON.stringify(want), `list returned ${describe(got.toSorted())}, want ${describe(want)}`);
  }

  async clear() {
    await forEach(await this.first.list(this.name), (name) => this.delete(name));
  }
}

/** @type {Record<string, (folder: Folder) => Promise<void>>} */
const RULES = {
  async "a file keeps its bytes"(folder) {
    await folder.createAndRead("empty", "");
    await folder.createAndRead("text", " 'a' \\x00 é\r\n");
    await folder.createAndRead("large", randomBytes(LARGE_FILE));
  },

  async "a missing file is reported as missing"(folder) {
    await folder.expectMissing("a");
    await folder.expectNames();
    await folder.create("b");
    await folder.expectMissing("a");
  },

  async "a file is never overwritten"(folder) {
    await folder.create("a", "first");
    const created = await folder.second.create(folder.name, "a", Buffer.from("second"));
    expect(created === false, `the second create returned ${created}, want false`);
    await folder.expectData("a", "first");
  },

  async "one of concurrent creates wins"(folder) {
    for (let round = 0; round < 20; round++) {
      const name = String(round), created = await concurrently(async (writer) => {
        const bucket = writer % 2 ? folder.second : folder.first;
        if (await bucket.create(folder.name, name, Buffer.of(writer))) return true;
        expect(await bucket.read(folder.name, name), "create returned false, but read then found no file");
        return false;
      });
      const winners = created.filter(Boolean).length;
      expect(winners === 1, `${winners} of ${WRITERS} calls of create succeeded`);
      await folder.expectData(name, Buffer.of(created.indexOf(true)));
    }
  },

  async "a file appears whole"(folder) {
    const data = randomBytes(LARGE_FILE);
    let done = false, found = /** @type {Buffer | undefined} */ (undefined);
    const creating = folder.create("a", data).finally(() => done = true);
    creating.catch(() => {}); // it is awaited below
    try {
      for (; !done && !found; await nextTurn()) found = await folder.second.read(folder.name, "a");
    } finally {
      await creating;
    }
    expect(!found || data.equals(found), `read returned ${found?.length} bytes that differ from the ${data.length} being written`);
  },

  async "folders are separate"(folder) {
    const longer = new Folder(folder.first, folder.second, `${folder.name}0`);
    try {
      await folder.createAndRead("a", "short");
      await longer.createAndRead("a", "long");
      await longer.create("b");
      await folder.expectNames("a");
      await folder.delete("a");
      await longer.expectNames("a", "b");
    } finally {
      await longer.clear();
    }
  },

  async "a listing is complete"(folder) {
    const names = Array.from({ length: MANY_FILES }, (_, i) => String(i).padStart(16, "0"));
    await forEach(names, (name) => folder.create(name, name));
    await folder.expectNames(...names);
  },

  async "a delete removes one file"(folder) {
    await folder.create("name", "old");
    await folder.create("name-1");
    await folder.delete("name");
    await folder.expectMissing("name");
    await folder.expectNames("name-1");
    await folder.createAndRead("name", "new");
  },

  async "a delete of a missing file succeeds"(folder) {
    await folder.delete("a");
    await folder.create("b");
    await folder.delete("a");
  },

  // This rule creates and deletes a file repeatedly. It reads and lists before each change, so that any cache fills and goes stale.
  async "every call sees all earlier calls"(folder) {
    for (let round = 0; round < 10; round++) {
      await folder.expectMissing("a");
      await folder.expectNames();
      await folder.createAndRead("a", String(round));
      await folder.expectNames("a");
      await folder.delete("a");
    }
  },
};

/**
 * Tests a bucket against all rules that a store relies on, and rejects with an error that names each broken one. It works in new folders
 * named test-*, and deletes their files. It cannot test that a file survives a crash of the storage.
 * @param {Bucket} first @param {Bucket} second another instance on the same storage, as another backend would have
 */
export async function testBucket(first, second) {
  const methods = /** @type {const} */ (["create", "read", "list", "delete"]);
  if (!methods.every((method) => typeof first?.[method] === "function" && typeof second?.[method] === "function")) {
    throw new TypeError("invalid bucket: pass two instances on the same storage, each with the methods create, read, list and delete");
  }

  const broken = [];
  for (const [rule, test] of Object.entries(RULES)) {
    const folder = new Folder(first, second, `test-${randomBytes(12).toString("hex")}`), errors = /** @type {unknown[]} */ ([]);
    await test(folder).catch((error) => errors.push(error));
    await folder.clear().catch((error) => errors.push(error));
    if (errors.length) broken.push(new Error(`the bucket breaks the rule "${rule}": ${errors[0]}`, { cause: errors[0] }));
  }
  if (broken.length) throw new AggregateError(broken, broken.map((error) => error.message).join("\n"));
}
