// Finds the credentials and the region of an S3 bucket, and signs requests with them.

import { createHash, createHmac } from "node:crypto";
/** @import { S3Options } from "./s3.js" */

/** @typedef {{ accessKey: string, secretKey: string, sessionToken?: string }} Keys */

/** The time before their expiry at which credentials are refreshed. */
const REFRESH_MARGIN_MS = 60_000;
const AMAZON_HOST = /(?:^|\.)s3[.-](?:[a-z]+\.)*([a-z]{2}(?:-[a-z]+)+-\d+)\.(?:vpce\.)?amazonaws\.com(?:\.cn)?$/;

/**
 * Returns the access key, secret key and session token, trimmed, because a file may add a byte order mark and a line break. It throws if
 * the access key or the token has a character that is not printable ASCII.
 * @param {unknown[]} texts @returns {Keys}
 */
function trimKeys(...texts) {
  const [accessKey, secretKey, sessionToken] = texts.map((text) => String(text ?? "").trim());
  // Reject invalid characters here, because the error of `fetch` for an invalid header would quote the token.
  if (/[^ -~]/.test(accessKey + sessionToken)) throw new TypeError("the access key or session token has a line break or another invalid character");
  return { accessKey, secretKey, sessionToken };
}

/** Provides an S3 bucket's region and keys. The keys come from the cached callback `credentials`, the options or the environment. */
export class CredentialsSource {
  #options;
  /** @type {{ keys: Keys, expires: number } | undefined} */
  #cached;
  /** The running call of the callback, which concurrent requests share. @type {Promise<Keys> | undefined} */
  #refreshing;

  /** @param {S3Options} options */
  constructor(options) {
    if (options.credentials !== undefined && typeof options.credentials !== "function") {
      throw new TypeError("credentials must be a function: pass fixed keys as accessKey, secretKey and sessionToken");
    }
    this.#options = options;
  }

  /**
   * Returns the keys for the next request: the callback's, cached until shortly before they expire, or else the fixed ones, or else those
   * of the AWS variables. They are empty if none are configured. It throws if the callback fails and no valid keys are cached.
   * @param {AbortSignal} deadline @returns {Promise<Keys>}
   */
  async get(deadline) {
    const { credentials, accessKey, secretKey, sessionToken } = this.#options, { env } = process;
    if (!credentials) {
      if (accessKey || secretKey || sessionToken) return trimKeys(accessKey, secretKey, sessionToken);
      return trimKeys(env.AWS_ACCESS_KEY_ID, env.AWS_SECRET_ACCESS_KEY, env.AWS_SESSION_TOKEN);
    }

    if (this.#cached && this.#cached.expires - Date.now() > REFRESH_MARGIN_MS) return this.#cached.keys;
    try {
      deadline.throwIfAborted();
      return await (this.#refreshing ??= this.#refresh(credentials, deadline).finally(() => this.#refreshing = undefined));
    } catch (cause) {
      // If the refresh fails, the cached keys serve until they expire.
      if (this.#cached && this.#cached.expires > Date.now() && !deadline.aborted) return this.#cached.keys;
      throw new Error(`get credentials from the option credentials: ${cause instanceof Error ? cause.message : cause}`, { cause });
    }
  }

  /** @param {NonNullable<S3Options["credentials"]>} callback @param {AbortSignal} deadline */
  async #refresh(callback, deadline) {
    let onAbort = () => {};
    /** @type {Promise<never>} */
    const aborted = new Promise((_, reject) => deadline.addEventListener("abort", onAbort = () => reject(deadline.reason)));
    const fresh = await Promise.race([(async () => callback())(), aborted]).finally(() => deadline.removeEventListener("abort", onAbort));

    const keys = trimKeys(fresh?.accessKeyId, fresh?.secretAccessKey, fresh?.sessionToken);
    if (!keys.accessKey || !keys.secretKey) throw new TypeError("the function must return accessKeyId and secretAccessKey");
    this.#cached = { keys, expires: fresh.expiration ? new Date(fresh.expiration).getTime() : Infinity };
    return keys;
  }

  /**
   * Drops keys that the server has rejected from the cache, and reports whether there is a callback, from which `get` may get other ones.
   * @param {Keys} keys
   */
  discard(keys) {
    if (this.#cached?.keys === keys) this.#cached = undefined;
    return Boolean(this.#options.credentials);
  }

  /** @param {URL} url */
  region(url) {
    const { region, accessKey } = this.#options, { env } = process;
    // Take the region from the option, the host name or the AWS variables, or else use us-east-1. Ignore the variables if the option
    // `accessKey` is set, because that key may belong to another server than the process's own account.
    return (region || AMAZON_HOST.exec(url.hostname)?.[1] || !accessKey && (env.AWS_REGION || env.AWS_DEFAULT_REGION) || "us-east-1").trim();
  }
}

/** @param {string | Buffer} data */
const sha256 = (data) => createHash("sha256").update(data).digest("hex");

/**
 * Returns the headers of a request with AWS Signature Version 4. The URL's query must be sorted.
 * @param {Keys & { region?: string }} keys @param {string} method @param {URL} url @param {Record<string, string>} extra @param {string | Buffer} body @param {Date} now
 */
export function sign({ region = "us-east-1", accessKey, secretKey, sessionToken }, method, url, extra, body, now) {
  const stamp = now.toISOString().replace(/[-:]|\.\d+/g, ""), scope = `${stamp.slice(0, 8)}/${region}/s3/aws4_request`, bodyHash = sha256(body);
  const headers = { ...extra, "x-amz-content-sha256": bodyHash, "x-amz-date": stamp, ...sessionToken && { "x-amz-security-token": sessionToken } };
  const sorted = Object.entries({ ...headers, host: url.host }).sort(([a], [b]) => a < b ? -1 : 1), signed = sorted.map(([name]) => name).join(";");
  const canonical = [method, url.pathname, url.search.slice(1), ...sorted.map((header) => header.join(":")), "", signed, bodyHash].join("\n");

  let signature = Buffer.from(`AWS4${secretKey}`);
  for (const part of [...scope.split("/"), `AWS4-HMAC-SHA256\n${stamp}\n${scope}\n${sha256(canonical)}`]) {
    signature = createHmac("sha256", signature).update(part).digest();
  }
  return { ...headers, authorization: `AWS4-HMAC-SHA256 Credential=${accessKey}/${scope},SignedHeaders=${signed},Signature=${signature.toString("hex")}` };
}
