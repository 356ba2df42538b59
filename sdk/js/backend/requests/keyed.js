// Remembers the requests with an Idempotency-Key that a stored room has handled. docs/internals/design/store.md has the rules and the
// format, which the Go package sdk/store shares.

import { createHash } from "node:crypto";
import { encodeHeaders } from "./heads.js";
import { KeyBudget, isRecent, unixTime } from "./key-budget.js";
import { Reply } from "./reply.js";
/** @import { RequestHead } from "./heads.js" */
/** @import { Entry } from "./key-budget.js" */
/** @import { Caller } from "./requests.js" */

const MAX_REQUESTS = 4096, MAX_RESPONSE = 16 << 10, MAX_RESPONSES = 256 << 10;
/** The byte offsets of the fields in the stored entry of a keyed request. */
const FINGERPRINT = 16, STATUS = 32, LENGTH = 34, RESPONSE = 38;
/**
 * The first entry of a stored list may be a table of the other entries' callers and times. These bytes mark it as such, in place of a
 * request's hashes.
 */
const TABLE_HASHES = Buffer.concat([Buffer.from("table of callers")], STATUS);
const CALLER_SIZE = 8, ROW_SIZE = CALLER_SIZE + 4, UNKNOWN_CALLER = "\0".repeat(CALLER_SIZE);
/** How many keys may be evicted for each new one. It is more than one, so that a list that has outgrown its limit shrinks again. */
const DROPS_PER_KEY = 2;
/**
 * A key of the app's servers stays for SERVER_KEY_AGE_MS, because payment providers retry for days. With MAX_SERVER_KEYS younger ones, a
 * room takes no further key from a server.
 */
const SERVER_KEY_AGE_MS = 7 * 86_400_000;
const MAX_SERVER_KEYS = 16_384;
export const TOO_MANY_KEYS = `the room has ${MAX_SERVER_KEYS} idempotency keys of servers from the last week, and takes no new one until the ` +
  "oldest expires; spread keyed requests over more rooms, or omit the key where a repeat does no harm";
/** The hash that the app's servers share as their caller, whichever user their tokens name. */
const SERVER_HASH = hash("server", "server", "", "", "");
const SERVER_CALLER = SERVER_HASH.toString("latin1", 0, CALLER_SIZE);
const REPLAYED = encodeHeaders([["idempotent-replayed", "true"]]);

/** @param {(Buffer | string)[]} parts strings are Latin-1 */
export function hash(...parts) {
  const sum = createHash("sha256"), length = Buffer.alloc(4);
  for (const part of parts) {
    length.writeUInt32BE(part.length);
    sum.update(length).update(typeof part === "string" ? Buffer.from(part, "latin1") : part);
  }
  return sum.digest().subarray(0, 16);
}

/** @param {RequestHead} head */
export const hasKey = (head) => !head.onlyReads && Boolean(head.values("idempotency-key")[0]);

/**
 * Returns one buffer with three hashes: of the sender and its Idempotency-Key, of the request's content (its fingerprint), and of the
 * caller. It returns undefined for a GET, a HEAD or a request without a key.
 * @param {RequestHead} head @param {Caller} caller @param {Buffer} body
 */
export function identify(head, { user, info }, body) {
  if (!hasKey(head)) return undefined;
  const sender = [head.server ? "server" : "user", Buffer.from(user)];
  const credentials = ["authorization", "cookie"].map((name) => head.anonymous ? head.values(name).join("\n") : "");
  const address = head.anonymous && !credentials.some(Boolean) ? info.address : "";
  const key = hash(...sender, head.values("idempotency-key")[0]), fingerprint = hash(head.method, head.target, body, ...credentials);
  const caller = head.server ? SERVER_HASH : hash(...sender, ...credentials, address);
  return Buffer.concat([key, fingerprint, caller], STATUS + CALLER_SIZE);
}

/** @param {Buffer} bytes an encoded entry, or the result of `identify` */
const keyOf = (bytes) => bytes.toString("latin1", 0, FINGERPRINT);

/** @param {Buffer} hashes a key and a fingerprint @param {number} status @param {Buffer[]} response its parts */
function encodeEntry(hashes, status, ...response) {
  const bytes = Buffer.concat([hashes.subarray(0, STATUS), Buffer.alloc(RESPONSE - STATUS), ...response]);
  bytes.writeUInt16BE(status, STATUS);
  bytes.writeUInt32BE(bytes.length - RESPONSE, LENGTH);
  return bytes;
}

/** @param {Buffer} bytes */
const withoutResponse = (bytes) => encodeEntry(bytes, bytes.readUInt16BE(STATUS));

/**
 * Splits a stored list of keyed requests into its entries, and throws if it is damaged. The entries are copies, which do not keep the
 * record in memory.
 * @param {Buffer} section
 */
function splitEntries(section) {
  const entries = [];
  for (let rest = section; rest.length;) {
    const size = rest.length < RESPONSE ? Infinity : RESPONSE + rest.readUInt32BE(LENGTH);
    const damaged = size > rest.length || size > RESPONSE && (size < RESPONSE + 2 || size < RESPONSE + 2 + rest.readUInt16BE(RESPONSE));
    if (damaged) throw new Error("the room's list of keyed requests is damaged; restore its folder from a backup");
    entries.push(Buffer.from(rest.subarray(0, size)));
    rest = rest.subarray(size);
  }
  return entries;
}

/**
 * Encodes a list of keyed requests for the store. If any caller is known, a table of callers and times comes first, in the form of an
 * entry, so that older SDKs can read the list.
 * @param {Entry[]} entries
 */
function encodeEntries(entries) {
  const parts = entries.map(({ bytes }) => bytes);
  if (entries.every(({ caller }) => caller === UNKNOWN_CALLER)) return Buffer.concat(parts);

  const table = Buffer.alloc(2 + entries.length * ROW_SIZE);
  entries.forEach(({ caller, time }, i) => {
    table.write(caller, 2 + i * ROW_SIZE, "latin1");
    table.writeUInt32BE(time, 2 + i * ROW_SIZE + CALLER_SIZE);
  });
  return Buffer.concat([encodeEntry(TABLE_HASHES, 200, table), ...parts]);
}

/**
 * The last requests with an Idempotency-Key that one room has handled, so that a repeated one is answered without the handler. The list
 * is bounded, and old or large responses keep only their status.
 */
export class KeyedRequests {
  /** The entries by key, oldest first. @type {Map<string, Entry>} */
  #entries = new Map();
  /** The entries of servers, oldest first. They stay out of `#keys`, so that users and servers cannot push out each other's. @type {Set<Entry>} */
  #serverKeys = new Set();
  #keys = new KeyBudget({ limit: MAX_REQUESTS, floor: 16, ceiling: 4 * MAX_REQUESTS });
  #responses = new KeyBudget({ limit: MAX_RESPONSES, floor: MAX_RESPONSE, ceiling: 0 });

  /** @param {Buffer} section the result of `encode` */
  constructor(section = Buffer.alloc(0)) {
    const entries = splitEntries(section), hasTable = entries[0]?.subarray(0, STATUS).equals(TABLE_HASHES);
    const table = (hasTable && entries.shift() || Buffer.alloc(0)).subarray(RESPONSE + 2);
    entries.forEach((bytes, i) => {
      const at = i * ROW_SIZE, known = at + ROW_SIZE <= table.length;
      const caller = known ? table.toString("latin1", at, at + CALLER_SIZE) : UNKNOWN_CALLER;
      this.#insert({ bytes, caller, time: known && table.readUInt32BE(at + CALLER_SIZE) || unixTime() });
    });
  }

  encode() {
    return encodeEntries([...this.#entries.values()]);
  }

  /** Encodes only the recent keys, which outlive the room's deletion. It omits their responses, which are deleted with the room's data. */
  encodeRecent() {
    return encodeEntries([...this.#entries.values()].filter(isRecent).map((entry) => ({ ...entry, bytes: withoutResponse(entry.bytes) })));
  }

  forgetOld() {
    for (const entry of this.#entries.values()) if (!isRecent(entry)) this.#remove(entry);
  }

  /**
   * Returns the remembered response for a request's Idempotency-Key, or undefined if the key is not listed. If the key belongs to another
   * request, the response has status 422.
   * @param {Buffer} identity the result of `identify`
   */
  replay(identity) {
    const entry = this.#entries.get(keyOf(identity))?.bytes;
    if (!entry) return undefined;
    if (identity.compare(entry, 0, STATUS, 0, STATUS)) return Reply.text(422, "the Idempotency-Key belongs to another request; use a new key");
    const bodyAt = entry.length > RESPONSE ? RESPONSE + 2 + entry.readUInt16BE(RESPONSE) : RESPONSE;
    return new Reply(entry.readUInt16BE(STATUS), Buffer.concat([entry.subarray(RESPONSE + 2, bodyAt), REPLAYED]), entry.subarray(bodyAt));
  }

  /** Reports whether the room can remember another key of the app's servers. */
  get hasSpaceForServer() {
    return this.#serverKeys.size < MAX_SERVER_KEYS || Boolean(this.#oldServerKey);
  }

  /** The oldest key of a server, if it has stayed for long enough. */
  get #oldServerKey() {
    const [oldest] = this.#serverKeys;
    return Date.now() - oldest.time * 1000 >= SERVER_KEY_AGE_MS ? oldest : undefined;
  }

  /** @param {Buffer} identity the result of `identify` @param {Reply} reply */
  add(identity, { status, headers, body, whole }) {
    const kept = whole && 2 + headers.length + body.length <= MAX_RESPONSE;
    const response = kept ? [Buffer.of(headers.length >> 8, headers.length), headers, body] : [];
    this.#insert({ bytes: encodeEntry(identity, status, ...response), caller: identity.toString("latin1", STATUS), time: unixTime() });

    while (this.#serverKeys.size > MAX_REQUESTS && this.#oldServerKey) this.#remove(this.#oldServerKey);
    for (let drops = 0; drops < DROPS_PER_KEY; drops++) {
      const loser = this.#keys.loser();
      if (loser) this.#remove(loser);
    }
    for (let loser = this.#responses.loser(); loser; loser = this.#responses.loser()) {
      this.#responses.remove(loser);
      loser.bytes = withoutResponse(loser.bytes);
    }
  }

  /** @param {Entry} entry */
  #insert(entry) {
    this.#entries.set(keyOf(entry.bytes), entry);
    if (entry.caller === SERVER_CALLER) this.#serverKeys.add(entry);
    else this.#keys.add(entry, 1);
    if (entry.bytes.length > RESPONSE) this.#responses.add(entry, entry.bytes.length - RESPONSE);
  }

  /** @param {Entry} entry */
  #remove(entry) {
    this.#entries.delete(keyOf(entry.bytes));
    this.#serverKeys.delete(entry);
    this.#keys.remove(entry);
    this.#responses.remove(entry);
  }
}
