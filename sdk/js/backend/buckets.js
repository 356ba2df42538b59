// The two buckets for the option `store`.

import { createHash, createHmac, randomUUID } from "node:crypto";
import { link, mkdir, open, readFile, readdir, rm, stat } from "node:fs/promises";
import { join, posix } from "node:path";
import { ID_NAME, MAX_RECORD, recordName } from "./store.js";
/** @import { Bucket } from "./store.js" */

const REQUEST_TIMEOUT_MS = 10_000;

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
      const dir = join(root, folder), temp = join(dir, `tmp-${randomUUID()}`);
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

/**
 * @typedef {object} S3Options
 * @property {string} url the bucket's address, such as "https://games.s3.eu-west-1.amazonaws.com" or "http://localhost:9000/games"
 * @property {string} [prefix] a folder within the bucket, such as "chess"
 * @property {string} [region] the bucket's region, "us-east-1" by default
 * @property {string} accessKey
 * @property {string} secretKey
 */

/** @param {string} text */
const escape = (text) => encodeURIComponent(text).replace(/[!'()*]/g, (c) => `%${c.charCodeAt(0).toString(16).toUpperCase()}`);
/** @param {string | Buffer} data */
const sha256 = (data) => createHash("sha256").update(data).digest("hex");

/**
 * Returns a bucket on a server with the API of Amazon S3. The server must support PUT with If-None-Match.
 * @param {S3Options} options @returns {Bucket}
 */
export function s3Bucket(options) {
  const key = (/** @type {string[]} */ ...parts) => posix.join("/", options.prefix ?? "", ...parts).slice(1);
  const path = (/** @type {string[]} */ ...parts) => escape(key(...parts)).replaceAll("%2F", "/");
  return {
    location: `${options.url?.replace(/\/$/, "")}/${options.prefix ?? ""}`,
    create: async (folder, name, data) => Boolean(await request(options, "PUT", path(folder, name), 412, data)),
    read: (folder, name) => request(options, "GET", path(folder, name), 404),
    delete: async (folder, name) => void await request(options, "DELETE", path(folder, name), 404),
    async list(folder) {
      /** @type {string[]} */
      const names = [];
      for (let after = ""; ; after = `&start-after=${escape(key(folder, names.at(-1) ?? ""))}`) {
        const page = String(await request(options, "GET", `?list-type=2&prefix=${escape(key(folder, "/"))}${after}`));
        if (!page.includes("<ListBucketResult")) throw new Error(`list ${folder}: the response is not a listing; check the bucket's URL`);
        for (const [, name] of page.matchAll(/([^/>]*)<\/Key>/g)) names.push(name);
        if (!page.includes("<IsTruncated>true<")) return names;
      }
    },
  };
}

/**
 * Returns the body of the response, or undefined if the response has the status `expected`.
 * @param {S3Options} options @param {string} method @param {string} target @param {number} [expected] @param {Buffer} [body]
 */
async function request(options, method, target, expected, body) {
  const url = new URL(`${options.url.replace(/\/$/, "")}/${target}`);
  const headers = sign(options, method, url, body ? { "if-none-match": "*" } : {}, body ?? "", new Date());
  const init = { method, headers, body: /** @type {any} */ (body), signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) };
  const response = await fetch(url, init).catch(() => fetch(url, init)); // MinIO closes a connection after a rejected PUT
  const parts = [];
  let size = 0;
  for await (const part of /** @type {any} */ (response.body) ?? []) {
    if ((size += part.length) > MAX_RECORD) throw new RangeError(`${method} ${url.pathname}: the response exceeds 64 MiB; check the bucket's URL`);
    parts.push(part);
  }
  const data = Buffer.concat(parts);
  if (response.ok) return data;
  if (response.status === expected) return;
  const code = /<Code>(\w{1,64})</.exec(String(data))?.[1] ?? ""; // the rest of the body may quote the request's credentials
  throw new Error(`${method} ${url.pathname}: status ${response.status} ${code}; check the bucket and its credentials`);
}

/**
 * Returns the headers of a request with AWS Signature Version 4. The URL's query must be sorted.
 * @param {S3Options} options @param {string} method @param {URL} url @param {Record<string, string>} extra @param {string | Buffer} body @param {Date} now
 */
export function sign({ region = "us-east-1", accessKey, secretKey }, method, url, extra, body, now) {
  const stamp = now.toISOString().replace(/[-:]|\.\d+/g, ""), scope = `${stamp.slice(0, 8)}/${region}/s3/aws4_request`, bodyHash = sha256(body);
  const headers = { ...extra, "x-amz-content-sha256": bodyHash, "x-amz-date": stamp };
  const sorted = Object.entries({ ...headers, host: url.host }).sort(([a], [b]) => a < b ? -1 : 1), signed = sorted.map(([name]) => name).join(";");
  const canonical = [method, url.pathname, url.search.slice(1), ...sorted.map((header) => header.join(":")), "", signed, bodyHash].join("\n");
  let signature = Buffer.from(`AWS4${secretKey}`);
  for (const part of [...scope.split("/"), `AWS4-HMAC-SHA256\n${stamp}\n${scope}\n${sha256(canonical)}`]) {
    signature = createHmac("sha256", signature).update(part).digest();
  }
  return { ...headers, authorization: `AWS4-HMAC-SHA256 Credential=${accessKey}/${scope},SignedHeaders=${signed},Signature=${signature.toString("hex")}` };
}
