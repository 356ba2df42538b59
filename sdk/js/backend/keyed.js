// Remembers the requests with an Idempotency-Key that a stored room has handled. docs/internals/design/store.md has the rules and the
// format, which the Go package sdk/store shares.

import { createHash } from "node:crypto";
import { encodeHeaders } from "./heads.js";
import { Reply } from "./reply.js";
/** @import { RequestHead } from "./heads.js" */

const MAX_REQUESTS = 4096, MAX_RESPONSE = 16 << 10, MAX_RESPONSES = 256 << 10;
/** The offsets in an entry. */
const FINGERPRINT = 16, STATUS = 32, LENGTH = 34, RESPONSE = 38;
const REPLAYED = encodeHeaders([["idempotent-replayed", "true"]]);

/** @param {(Buffer | string)[]} parts strings are Latin-1 */
function hash(...parts) {
  const sum = createHash("sha256"), length = Buffer.alloc(4);
  for (const part of parts) {
    length.writeUInt32BE(part.length);
    sum.update(length).update(typeof part === "string" ? Buffer.from(part, "latin1") : part);
  }
  return sum.digest().subarray(0, 16);
}

/**
 * Returns a request's key followed by its fingerprint, or undefined if the request has no key.
 * @param {RequestHead} head @param {string} user @param {Buffer} body
 */
export function identify(head, user, body) {
  const [key] = head.values("idempotency-key");
  if (!key || head.onlyReads) return undefined;
  const credentials = ["authorization", "cookie"].map((name) => head.anonymous ? head.values(name).join("\n") : "");
  return Buffer.concat([hash(head.server ? "server" : "user", Buffer.from(user), key), hash(head.method, head.target, body, ...credentials)]);
}

/** @param {Buffer} entry an entry, or the result of `identify` */
const keyOf = (entry) => entry.toString("latin1", 0, FINGERPRINT);

/** The last keyed requests of one room, with the newest responses. */
export class KeyedRequests {
  /** The encoded entries by key, oldest first. @type {Map<string, Buffer>} */
  #entries = new Map();
  /** The keys of the entries that have their response, oldest first. @type {Set<string>} */
  #responses = new Set();
  #responseBytes = 0;

  /** @param {Buffer} section the result of `encode` */
  constructor(section = Buffer.alloc(0)) {
    for (let rest = section; rest.length;) {
      const size = rest.length < RESPONSE ? Infinity : RESPONSE + rest.readUInt32BE(LENGTH);
      const damaged = size > rest.length || size > RESPONSE && (size < RESPONSE + 2 || size < RESPONSE + 2 + rest.readUInt16BE(RESPONSE));
      if (damaged) throw new Error("the room's list of keyed requests is damaged; restore its folder from a backup");
      this.#insert(Buffer.from(rest.subarray(0, size))); // a copy, which does not keep the record in memory
      rest = rest.subarray(size);
    }
  }

  encode() {
    return Buffer.concat([...this.#entries.values()]);
  }

  /** Returns the response to a request whose key is listed. @param {Buffer} identity the result of `identify` */
  replay(identity) {
    const entry = this.#entries.get(keyOf(identity));
    if (!entry) return undefined;
    if (!identity.equals(entry.subarray(0, STATUS))) return Reply.text(422, "the Idempotency-Key belongs to another request; use a new key");
    const bodyAt = entry.length > RESPONSE ? RESPONSE + 2 + entry.readUInt16BE(RESPONSE) : RESPONSE;
    return new Reply(entry.readUInt16BE(STATUS), Buffer.concat([entry.subarray(RESPONSE + 2, bodyAt), REPLAYED]), entry.subarray(bodyAt));
  }

  /** @param {Buffer} identity the result of `identify` @param {Reply} reply */
  add(identity, { status, headers, body, whole }) {
    const size = 2 + headers.length + body.length, kept = whole && size <= MAX_RESPONSE, numbers = Buffer.alloc(8);
    numbers.writeUInt16BE(status);
    numbers.writeUInt32BE(kept ? size : 0, 2);
    numbers.writeUInt16BE(headers.length, 6);
    this.#insert(Buffer.concat([identity, numbers, headers, body], RESPONSE + (kept ? size : 0)));
  }

  /** @param {Buffer} entry */
  #insert(entry) {
    const key = keyOf(entry), size = entry.length - RESPONSE;
    this.#entries.set(key, entry);
    if (size) this.#responses.add(key);
    this.#responseBytes += size;
    if (this.#entries.size > MAX_REQUESTS) {
      const [oldest] = this.#entries.keys();
      this.#dropResponse(oldest);
      this.#entries.delete(oldest);
    }
    for (const oldest of this.#responses) {
      if (this.#responseBytes <= MAX_RESPONSES) return;
      this.#dropResponse(oldest);
    }
  }

  /** @param {string} key */
  #dropResponse(key) {
    const entry = this.#entries.get(key);
    if (!entry || !this.#responses.delete(key)) return;
    this.#responseBytes -= entry.length - RESPONSE;
    this.#entries.set(key, Buffer.concat([entry.subarray(0, LENGTH)], RESPONSE)); // the padding is a length of 0
  }
}
