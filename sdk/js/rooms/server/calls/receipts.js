import { createHash } from "node:crypto";
import { isRecord } from "../../shared/json.js";
/** @import { Outcome } from "../../shared/protocol.js" */

/**
 * Identifies a server's call across its retries: by the caller's idempotency key, or else by the client's ID and a number.
 * @typedef {object} CallIdentity
 * @property {string} [key]
 * @property {string} [client]
 * @property {number} [n]
 * @property {number} [settled] the client needs no outcome from this room up to this number any more
 * @property {number} [within] the milliseconds for which the client may still retry
 */
/** The outcome of a call, or `applied` if its result is no longer stored. @typedef {Outcome & { applied?: true }} Kept */
/** @typedef {[key: string, outcome: Kept, args: string, unixSeconds: number]} KeyReceipt `key` and `args` are hashes */
/** @typedef {[n: number, outcome: Kept]} NumberReceipt */
/** @typedef {{ client: string, expires: number, settled: number, receipts: NumberReceipt[] }} ClientReceipts */
/** @typedef {{ keys: KeyReceipt[], clients: ClientReceipts[] }} SavedReceipts */

/** Every key stays for MIN_KEY_AGE_MS, because payment providers retry for days. The newest LASTING_KEYS stay for MAX_KEY_AGE_MS. */
const MIN_KEY_AGE_MS = 7 * 86_400_000;
const MAX_KEY_AGE_MS = 30 * 86_400_000;
const LASTING_KEYS = 4096;
/** A room takes no further keys, because its commits write them all. */
export const MAX_KEYS = 16_384;
/** The longest time for which a client retries a call. */
export const RETRY_WINDOW_MS = 600_000;
/** How long a client's receipts outlast its retries, for requests that are still in transit. */
const GRACE_MS = 60_000;
/** The size limit of all stored results and refusal details together, in bytes. Beyond it, the oldest are dropped. */
const MAX_RESULTS = 128 << 10;

/** Hashes JSON regardless of the order of its keys. @param {unknown} value @param {number} bytes */
function hash(value, bytes) {
  const text = JSON.stringify(value, (_, part) => isRecord(part) ? Object.fromEntries(Object.keys(part).sort().map((key) => [key, part[key]])) : part);
  return createHash("sha256").update(text).digest().toString("base64url", 0, bytes);
}

/** @param {ClientReceipts} client @returns {ClientReceipts} */
const copyOf = (client) => ({ ...client, receipts: client.receipts.map(([n, outcome]) => [n, outcome]) });

/**
 * The outcomes of servers' calls, which are saved with the state so that a retry gets the first outcome. Calls without a key are tracked
 * apart, so that they cannot evict a payment's key, and leave as soon as their client has the outcome.
 */
export class Receipts {
  /** Oldest first. @type {Map<string, KeyReceipt>} */
  #keys = new Map();
  /** @type {Map<string, ClientReceipts>} */
  #clients = new Map();
  /** The receipts with a result or a detail, oldest first, and its size. @type {Map<KeyReceipt | NumberReceipt, number>} */
  #sizes = new Map();
  #size = 0;
  /** The keys as `save` has last returned them, until they change. @type {KeyReceipt[] | undefined} */
  #savedKeys;

  /** @param {SavedReceipts} [saved] */
  constructor({ keys, clients } = { keys: [], clients: [] }) {
    for (const receipt of keys) this.#keys.set(receipt[0], receipt);
    for (const client of clients) this.#clients.set(client.client, client);
    for (const receipt of [...keys, ...clients.flatMap(({ receipts }) => receipts)]) this.#count(receipt);
  }

  /**
   * Returns the first outcome of a repeated call, "mismatch" if its key was used with other arguments, and undefined for a new call.
   * @param {CallIdentity} identity @param {string} method @param {unknown[]} args @returns {Kept | "mismatch" | undefined}
   */
  find({ key, client = "", n = 0 }, method, args) {
    if (key !== undefined) {
      const [, outcome, firstArgs] = this.#keys.get(hash([method, key], 12)) ?? [];
      return outcome && firstArgs !== hash(args, 6) ? "mismatch" : outcome;
    }
    const known = this.#clients.get(client);
    return known && n <= known.settled ? { applied: true } : known?.receipts.find(([number]) => number === n)?.[1];
  }

  /** Reports whether another key can be added, after it has dropped the expired ones. */
  hasSpaceForKey() {
    this.#expireKeys();
    return this.#keys.size < MAX_KEYS;
  }

  /** @param {CallIdentity} identity @param {string} method @param {unknown[]} args as they arrived @param {Outcome} outcome */
  add({ key, client = "", n = 0, settled = 0, within = 0 }, method, args, outcome) {
    if (key !== undefined) {
      /** @type {KeyReceipt} */
      const receipt = [hash([method, key], 12), outcome, hash(args, 6), Math.ceil(Date.now() / 1000)];
      this.#setKey(receipt);
      return this.#count(receipt);
    }

    const known = this.#clients.get(client) ?? { client, expires: 0, settled, receipts: [] };
    this.#clients.set(client, known);
    known.expires = Math.max(known.expires, Date.now() + Math.min(within, RETRY_WINDOW_MS) + GRACE_MS);
    known.settled = Math.max(known.settled, settled);
    for (const receipt of known.receipts) if (receipt[0] <= known.settled) this.#uncount(receipt);
    /** @type {NumberReceipt} */
    const receipt = [n, outcome];
    known.receipts = [...known.receipts.filter(([number]) => number > known.settled), receipt];
    this.#count(receipt);
  }

  /** Drops the expired receipts, and returns the others, or undefined if none is left. The result never changes. @returns {SavedReceipts | undefined} */
  save() {
    const now = Date.now();
    this.#expireKeys();
    for (const { client, expires, receipts } of this.#clients.values()) {
      if (expires > now) continue;
      this.#clients.delete(client);
      for (const receipt of receipts) this.#uncount(receipt);
    }
    if (!this.#keys.size && !this.#clients.size) return undefined;
    this.#savedKeys ??= [...this.#keys.values()];
    return { keys: this.#savedKeys, clients: [...this.#clients.values()].map(copyOf) };
  }

  #expireKeys() {
    for (const [key, receipt] of this.#keys) {
      const maxAge = this.#keys.size > LASTING_KEYS ? MIN_KEY_AGE_MS : MAX_KEY_AGE_MS;
      if (Date.now() - receipt[3] * 1000 < maxAge) break;
      this.#keys.delete(key);
      this.#savedKeys = undefined;
      this.#uncount(receipt);
    }
  }

  /** @param {KeyReceipt} receipt */
  #setKey(receipt) {
    this.#keys.set(receipt[0], receipt);
    this.#savedKeys = undefined;
  }

  /** @param {KeyReceipt | NumberReceipt} receipt */
  #count(receipt) {
    const { value, detail } = receipt[1];
    if (value === undefined && detail === undefined) return;
    const size = Buffer.byteLength(JSON.stringify(detail ?? value));
    this.#sizes.set(receipt, size);
    this.#size += size;

    for (const oldest of this.#sizes.keys()) {
      if (this.#size <= MAX_RESULTS) break;
      /** @type {Kept} */
      const brief = oldest[1].refused ? { refused: oldest[1].refused } : { applied: true };
      if (oldest.length === 2) oldest[1] = brief;
      else this.#setKey([oldest[0], brief, oldest[2], oldest[3]]); // `save` has shared the old one
      this.#uncount(oldest);
    }
  }

  /** @param {KeyReceipt | NumberReceipt} receipt */
  #uncount(receipt) {
    this.#size -= this.#sizes.get(receipt) ?? 0;
    this.#sizes.delete(receipt);
  }
}
