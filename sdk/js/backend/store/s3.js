// The bucket for servers with the API of Amazon S3.

import { posix } from "node:path";
import { checkOptions } from "../checks.js";
import { refuseHiddenLocation } from "./location.js";
import { CredentialsSource } from "./s3-credentials.js";
import { S3Request, withDeadline } from "./s3-request.js";
import { ID_FOLDER, ID_NAME } from "./store.js";
/** @import { Bucket } from "./store.js" */

/**
 * Credentials in the shape that the providers of the AWS SDK return.
 * @typedef {object} S3Credentials
 * @property {string} accessKeyId
 * @property {string} secretAccessKey
 * @property {string} [sessionToken]
 * @property {Date | string} [expiration]
 */

/**
 * @typedef {object} S3Options
 * @property {string} url the bucket's address, such as "https://games.s3.eu-west-1.amazonaws.com" or "http://localhost:9000/games"
 * @property {string} [prefix] a folder within the bucket, such as "chess"
 * @property {string} [region] the bucket's region. The default is the region in a URL of Amazon S3. Next come the variables AWS_REGION
 *   and AWS_DEFAULT_REGION, unless `accessKey` is set, and then "us-east-1"
 * @property {string} [accessKey] the default for all keys is the variables AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN
 * @property {string} [secretKey]
 * @property {string} [sessionToken] the token of a temporary `accessKey`
 * @property {() => S3Credentials | Promise<S3Credentials>} [credentials] replaces the fixed keys. It is called again a minute before its
 *   result expires, and when the server rejects the result
 */

const OPTION_NAMES = ["url", "prefix", "region", "accessKey", "secretKey", "sessionToken", "credentials"];
/** @type {Record<string, string>} */
const ENTITIES = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

/** @param {string} text */
const escape = (text) => encodeURIComponent(text).replace(/[!'()*]/g, (c) => `%${c.charCodeAt(0).toString(16).toUpperCase()}`);

/** Returns the texts of all XML elements called `name`, with their entities decoded. @param {string} xml @param {string} name */
const elements = (xml, name) => [...xml.matchAll(new RegExp(`<${name}>([^<]*)</${name}>`, "g"))].map(([, text]) =>
  text.replace(/&(?:#(x[\da-fA-F]+|\d+)|(\w+));/g, (all, code, entity) => code ? String.fromCodePoint(Number(`0${code}`)) : ENTITIES[entity] ?? all));

/**
 * Returns a bucket on a server with the API of Amazon S3. The server must support PUT with If-None-Match, which Google Cloud Storage
 * does not. Each operation retries temporary failures for up to 10 seconds.
 * @param {S3Options} options @returns {Bucket}
 */
export function s3Bucket(options) {
  checkOptions("s3Bucket", options, OPTION_NAMES);
  const base = String(options.url).trim().replace(/\/$/, ""), credentials = new CredentialsSource(options);
  const key = (/** @type {string[]} */ ...parts) => posix.join("/", options.prefix ?? "", ...parts).slice(1);
  /** @param {string} method @param {string} folder @param {string} name @param {Buffer} [body] */
  const request = (method, folder, name, body) =>
    new S3Request(credentials, method, `${base}/${escape(key(folder, name)).replaceAll("%2F", "/")}`, body);
  const listing = (/** @type {string} */ query) => new S3Request(credentials, "GET", `${base}/?${query}`);

  /** @type {Bucket & Versioning} */
  const bucket = {
    location: `${base}/${options.prefix ?? ""}`,
    create: (folder, name, data) => withDeadline(async (signal) => {
      const put = request("PUT", folder, name, data);
      if (await put.run(signal, 412)) return true;
      // The file exists. Count it as created if an attempt whose response was lost may have written it, and it has the same bytes.
      return put.mayHaveSucceeded && Boolean((await request("GET", folder, name).run(signal, 404))?.equals(data));
    }),
    read: (folder, name) => withDeadline((signal) => request("GET", folder, name).run(signal, 404)),
    delete: (folder, name) => withDeadline(async (signal) => void await request("DELETE", folder, name).run(signal, 404)),
    list: (folder) => withDeadline((signal) => list(key(folder, "/"), false, (query) => listing(query).run(signal))),
    folders: () => list(key("/"), true, (query) => withDeadline((signal) => listing(query).run(signal))),
    isVersioned: () => withDeadline(async (signal) => {
      const get = request("GET", ID_FOLDER, ID_NAME);
      await get.run(signal, 404);
      return get.hasVersion;
    }),
  };
  return refuseHiddenLocation(options.prefix ?? "", bucket);
}

/** @typedef {{ isVersioned?: () => Promise<boolean> }} Versioning */

/**
 * Warns if a bucket has versioning, and so keeps deleted files. Call it after the bucket has passed its check.
 * @param {Bucket & Versioning} bucket @param {Pick<Console, "warn">} log
 */
export async function warnIfVersioned(bucket, log) {
  if (!await bucket.isVersioned?.().catch(() => false)) return;
  log.warn("trunkline: the store's bucket has versioning, so each commit leaves a billed copy and a delete marker that slows later opens; " +
    "use a bucket without versioning, or a lifecycle rule with NoncurrentVersionExpiration and ExpiredObjectDeleteMarker");
}

/**
 * Fetches all pages of an S3 listing, and returns the base names of the files under a prefix, or with `ofFolders` those of the folders. It
 * throws if a response is not a listing, or the pages do not advance.
 * @param {string} prefix @param {boolean} ofFolders @param {(query: string) => Promise<unknown>} getPage
 */
async function list(prefix, ofFolders, getPage) {
  const first = `${ofFolders ? "delimiter=%2F&" : ""}list-type=2&prefix=${escape(prefix)}`, names = [], seen = new Set();
  for (let query = first; !seen.has(query);) {
    seen.add(query);
    const page = String(await getPage(query));
    if (!/<\/ListBucketResult>|<ListBucketResult[^>]*\/>/.test(page)) throw new Error(`list ${prefix}: the response is not a listing; check the bucket's URL`);

    const keys = elements(page, "Key"), [token] = elements(page, "NextContinuationToken"), last = keys.at(-1);
    const found = ofFolders ? elements(page, "Prefix").filter((folder) => folder !== prefix) : keys; // the page repeats the request's prefix
    for (const key of found) names.push(posix.basename(key));

    if (elements(page, "IsTruncated")[0]?.trim() !== "true") return names;
    if (token) query = `continuation-token=${escape(token)}&${first}`;
    else if (last) query = `${first}&start-after=${escape(last)}`;
  }
  throw new Error(`list ${prefix}: the server truncates the listing without a new continuation token; use a server that supports ListObjectsV2`);
}
