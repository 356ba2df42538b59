import { randomInt } from "node:crypto";
import { Queue } from "../collections/queue.js";

/** What each kept message counts in addition to its payload, in bytes. */
const OVERHEAD = 64;

/** Numbers a session's reliable messages, and keeps them until the client has received them. */
export class SentMessages {
  /** The number of the last message. */
  last = 0;
  /** The number of the last acknowledged message. */
  acked = 0;
  /** The newest messages, oldest first. All recipients of a broadcast share its bytes. @type {Queue<Uint8Array>} */
  kept = new Queue();
  #size = 0;

  /** The number of the oldest kept message, or of the next message if none is kept. */
  get first() {
    return this.last + 1 - this.kept.length;
  }

  /** Drops all messages and continues at a random number. A client's count from before then fits no message, so the node reports a gap. */
  renumber() {
    this.ack(this.last);
    this.last = this.acked = 2 ** 40 + randomInt(2 ** 28) * 2 ** 24 - 1; // the node recognizes a first number as a multiple of 2 ** 24
  }

  /** Adds a message, and drops the oldest ones while the size exceeds `limit`. @param {Uint8Array} payload @param {number} limit */
  add(payload, limit) {
    this.last++;
    this.kept.push(payload);
    for (this.#size += payload.length + OVERHEAD; this.#size > limit;) this.#dropOldest();
  }

  /** Drops the messages up to `seq`. @param {number} seq */
  ack(seq) {
    if (seq <= this.acked || seq > this.last) return;
    for (this.acked = seq; this.first <= seq;) this.#dropOldest();
  }

  #dropOldest() {
    this.#size -= (this.kept.shift()?.length ?? 0) + OVERHEAD;
  }
}
