// Sends one request to an S3 server, and retries temporary failures. sdk/store/s3_request.go has the same rules.

import { fetchThroughProxy } from "../network/proxied.js";
import { sign } from "./s3-credentials.js";
import { MAX_RECORD } from "./record.js";
import { SetupError } from "./store.js";
import { nthPause } from "../pacing/backoff.js";
/** @import { CredentialsSource, Keys } from "./s3-credentials.js" */

const DEADLINE_MS = 10_000;
/**
 * The first attempt's timeout, which leaves time for a second attempt if a connection has died silently, and the assumed upload rate, by
 * which a large body extends that timeout.
 */
const RESPONSE_TIMEOUT_MS = 4000, UPLOAD_BYTES_PER_MS = 100;
/**
 * The most attempts of a request, and the first and longest pause between them. The pauses add up to at least 3.5 seconds, because
 * Cloudflare R2 accepts only one write per second and key.
 */
const MAX_ATTEMPTS = 9, FIRST_PAUSE_MS = 50, MAX_PAUSE_MS = 2000;
const TEMPORARY = [408, 429, 500, 502, 503, 504, "ConditionalRequestConflict", "OperationAborted", "RequestTimeout"];
const REJECTED_CREDENTIALS = [401, 403, "ExpiredToken", "InvalidToken", "TokenRefreshRequired"];
const NO_CONDITIONAL_WRITES = "the server does not support conditional writes (If-None-Match), which backends need; use it only for backups";
const GOOGLE = "a bucket of Google Cloud Storage is unsupported, because it ignores If-None-Match in writes; use another S3 server or a shared directory";

/**
 * Runs an operation with a signal that aborts after DEADLINE_MS, and returns the operation's result.
 * @template T @param {(signal: AbortSignal) => Promise<T>} operation
 */
export async function withDeadline(operation) {
  const deadline = new AbortController();
  const timer = setTimeout(() => deadline.abort(new Error(`timeout after ${DEADLINE_MS / 1000} s`)), DEADLINE_MS);
  try {
    return await operation(deadline.signal);
  } finally {
    clearTimeout(timer);
  }
}

/**
 * Calls `action` once: after `ms`, capped at DEADLINE_MS, or earlier if the signal aborts. It returns a function that cancels the call.
 * @param {number} ms @param {AbortSignal} signal @param {() => void} action
 */
function afterOrOnAbort(ms, signal, action) {
  const cancel = () => (clearTimeout(timer), signal.removeEventListener("abort", fire));
  const fire = () => (cancel(), action());
  const timer = setTimeout(fire, signal.aborted ? 0 : Math.min(ms, DEADLINE_MS));
  signal.addEventListener("abort", fire);
  return cancel;
}

/**
 * The error of an S3 attempt whose response reports a failure, or whose connection has failed. It says whether the failure is temporary,
 * whether the credentials were rejected, and whether the attempt may have succeeded anyway.
 */
class Failure extends Error {
  /** @param {string} message @param {{ status?: number, code?: string, retryAfterMs?: number, cause?: unknown }} details */
  constructor(message, { status = 0, code = "", retryAfterMs = 0, cause }) {
    super(message, cause ? { cause } : {});
    this.retryAfterMs = retryAfterMs;
    this.temporary = status ? TEMPORARY.includes(status) || TEMPORARY.includes(code) : !/CERT|SIGNATURE|^ERR_SSL_WRONG|^ENOTFOUND/.test(code);
    this.rejectsCredentials = REJECTED_CREDENTIALS.includes(status) || REJECTED_CREDENTIALS.includes(code);
    this.mayHaveSucceeded = !status || status >= 500 && code !== "SlowDown";
  }
}

/** One HTTP request to an S3 server, with all its attempts. Its constructor checks the address, and sends nothing. */
export class S3Request {
  /** Whether the server may have executed an attempt that failed. */
  mayHaveSucceeded = false;
  /** Whether the last response had the header x-amz-version-id, which shows that the bucket has versioning. */
  hasVersion = false;
  #credentials;
  #method;
  #url;
  #body;

  /** @param {CredentialsSource} credentials @param {string} method @param {string} address with a sorted query @param {Buffer} [body] */
  constructor(credentials, method, address, body) {
    const url = URL.canParse(address) ? new URL(address) : undefined;
    if (url?.protocol === "gs:" || `.${url?.hostname}`.endsWith(".storage.googleapis.com")) throw new Error(GOOGLE);
    if (!url || !/^https?:$/.test(url.protocol) || url.username) {
      throw new TypeError("invalid url for s3Bucket: use an HTTP address, such as https://BUCKET.s3.REGION.amazonaws.com");
    }
    this.#credentials = credentials;
    this.#method = method;
    this.#url = url;
    this.#body = body;
  }

  /**
   * Sends the request, and returns the body of a successful response, or undefined if the response has the error status `expected`. It
   * retries temporary failures with backoff until the deadline or MAX_ATTEMPTS, refreshes rejected credentials once, and otherwise throws.
   * @param {AbortSignal} deadline @param {number} [expected]
   */
  async run(deadline, expected) {
    for (let attempt = 1, refreshed = false; ; attempt++) {
      const keys = await this.#credentials.get(deadline);
      try {
        return await this.#attempt(keys, deadline, RESPONSE_TIMEOUT_MS * attempt, expected);
      } catch (error) {
        if (!(error instanceof Failure) || attempt === MAX_ATTEMPTS) throw error;
        if (error.rejectsCredentials && !refreshed && this.#credentials.discard(keys)) refreshed = true;
        else if (!error.temporary) throw error;

        this.mayHaveSucceeded ||= error.mayHaveSucceeded;
        const pause = error.retryAfterMs + nthPause(attempt, FIRST_PAUSE_MS, MAX_PAUSE_MS) * (1 - Math.random() / 2);
        await new Promise((resolve) => afterOrOnAbort(pause, deadline, () => resolve(undefined)));
        if (deadline.aborted) throw error;
      }
    }
  }

  /** @param {Keys} keys @param {AbortSignal} deadline @param {number} timeout @param {number} [expected] */
  async #attempt(keys, deadline, timeout, expected) {
    const method = this.#method, url = this.#url, body = this.#body, operation = `${method} ${url.pathname}`;
    /** @type {Record<string, string>} */
    const extra = body ? { "if-none-match": "*" } : {};
    const headers = keys.accessKey ? sign({ ...keys, region: this.#credentials.region(url) }, method, url, extra, body ?? "", new Date()) : extra;

    const attempt = new AbortController(), abort = () => attempt.abort(deadline.reason ?? new Error("timeout"));
    let cancel = afterOrOnAbort(timeout + (body?.length ?? 0) / UPLOAD_BYTES_PER_MS, deadline, abort), response, data;
    try {
      // Send the request without following redirects, which would reveal the session token, and can turn a PUT into a GET that succeeds.
      response = await fetchThroughProxy(url, { method, headers, body: /** @type {any} */ (body), redirect: "manual", signal: attempt.signal });
      cancel();
      cancel = afterOrOnAbort(Infinity, deadline, abort);
      data = await readLimited(response);
    } catch (cause) {
      const { message, code } = /** @type {any} */ (cause).cause ?? cause; // fetch hides the reason behind "fetch failed"
      throw new Failure(`${operation}: ${message || code}`, { code: String(code), cause });
    } finally {
      cancel();
    }

    if (!data) throw new RangeError(`${operation}: the response exceeds 64 MiB; check the bucket's URL`);
    if (response.headers.has("x-guploader-uploadid")) throw new Error(GOOGLE);
    // Note whether the response names a version of the file. Ignore that header from Cloudflare R2, which keeps no versions.
    this.hasVersion = response.headers.has("x-amz-version-id") && !url.hostname.endsWith(".r2.cloudflarestorage.com");

    if (response.ok) return data;
    const { status } = response;
    if (status === expected) return;
    const code = /<Code>(\w{1,64})</.exec(String(data))?.[1] ?? ""; // the rest of the body may quote the request's credentials
    if (body && (status === 501 || code === "NotImplemented")) throw new SetupError(`${operation}: status ${status}: ${NO_CONDITIONAL_WRITES}`);
    const retryAfterMs = Math.max(1000 * Number(response.headers.get("retry-after")) || 0, 0);
    throw new Failure(`${operation}: status ${status} ${code}; ${hint(status, code, keys)}`, { status, code, retryAfterMs });
  }
}

/** Returns the body of a response, or undefined if it exceeds MAX_RECORD, the largest size of a record. @param {Response} response */
async function readLimited(response) {
  const parts = [];
  let size = 0;
  for await (const part of /** @type {any} */ (response.body) ?? []) {
    if ((size += part.length) > MAX_RECORD) return;
    parts.push(part);
  }
  return Buffer.concat(parts);
}

/** @param {number} status @param {string} code @param {Keys} keys */
function hint(status, code, keys) {
  if (TEMPORARY.includes(status) || TEMPORARY.includes(code)) return "the server is overloaded or failing";
  if (status < 400 || code === "AuthorizationHeaderMalformed") return "check the bucket's URL and region";
  if (!keys.accessKey) return "no credentials are set: set the option credentials, or the variables AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
  return code === "ExpiredToken" ? "set the option credentials to refresh the session token" : "check the bucket and its credentials";
}
