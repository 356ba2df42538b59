import { CLOSE, CONT, CREDIT, FRAGMENT, MORE, UNRELIABLE, encode } from "../codec.js";
import { WINDOW } from "./bodies.js";
import { Queue } from "../collections/queue.js";
import { HIGH_WATER } from "./tunnel.js";
import { Deliveries } from "./window.js";
/** @import { Frame } from "../codec.js" */
/** @import { Channel } from "../sessions/session.js" */
/** @import { Tunnel } from "./tunnel.js" */

const TYPE_OFFSET = 4, FLAGS_OFFSET = 5;
/** The credit that a message costs in addition to its payload. */
const OVERHEAD = 64;
/** The protocol's limit for the total size of a tunnel's partly sent messages. */
const MAX_UNFINISHED = 32 << 20;
/** The queue size above which the room's next handler waits. */
const PAUSE_BYTES = 256 << 10;
/** The queue size above which a send throws. */
const MAX_QUEUED = 64 << 20;

/**
 * Returns the part of a message's credit that the backend keeps until the message is handled. The rest is returned as fragments
 * arrive, so that a message larger than the window can complete.
 * @param {number} size
 */
const keptCredit = (size) => Math.min(size, WINDOW / 2);

/**
 * An encoded frame with its cost in credit. `messageSize` is 0 except in a first fragment. `instead` is sent if the queue is dropped.
 * @typedef {{ bytes: Uint8Array, cost: number, messageSize: number, instead?: Frame }} Outgoing
 */

/** One room's share of one tunnel. It orders the room's frames, tracks credit in both directions, and handles fragments. */
export class Uplink {
  ended = false;
  /** @type {Set<Channel>} */
  channels = new Set();
  /** What the room's responses have in flight because their windows have grown. The room may overdraw its credit by as much. */
  overdraft = 0;
  /** It is false once a test steps the room's ticks, because the result must not depend on the machine's load. */
  dropsStale = true;
  /** Whether the tunnel takes the room's unreliable messages in the batch with that number. */
  verdict = { batch: -1, admits: true };

  #room;
  #dropped;
  #credit;
  #uncredited = 0;
  /** @type {Queue<Outgoing>} */
  #queue = new Queue();
  #queuedBytes = 0;
  #sendingSize = 0;
  /** The credit that has returned while a large message is sent. @type {Deliveries | undefined} */
  #deliveries;
  /** How far the rest of that message may overdraw the credit. Without a limit, it would fill the kernel's queue ahead of the heartbeats. */
  #messageOverdraft = 0;
  /** @type {(() => void)[]} */
  #onDrained = [];
  /** @type {{ size: number, received: number, parts: Buffer[] } | undefined} */
  #partial;

  /** @param {Tunnel} tunnel @param {bigint} room @param {{ count: number, at: number }} [dropped] counts the dropped messages */
  constructor(tunnel, room, dropped = { count: 0, at: 0 }) {
    this.#dropped = dropped;
    this.tunnel = tunnel;
    this.#room = room;
    this.#credit = tunnel.window;
  }

  get congested() {
    return this.#queuedBytes > PAUSE_BYTES;
  }

  /** Resolves when the queue is empty. @returns {Promise<void>} */
  drained() {
    return new Promise((resolve) => this.#queue.length ? this.#onDrained.push(resolve) : resolve());
  }

  /** Throws if the queue has no space for a message. @param {number} size */
  checkSpace(size) {
    if (this.#queuedBytes + size <= MAX_QUEUED) return;
    throw new DOMException("the room's send buffer of 64 MiB is full: spread the messages over several handler or room.do calls", "QuotaExceededError");
  }

  /** Sends a frame in order with the room's messages. @param {Frame} frame */
  send(frame, cost = 0, messageSize = 0) {
    if (!this.ended) this.#submit({ bytes: encode(frame), cost, messageSize });
  }

  /** Sends a Close frame. It gets another code if the messages before it are dropped. @param {Frame} frame @param {number} codeIfDropped */
  sendClose(frame, codeIfDropped) {
    this.#submit({ bytes: encode(frame), cost: 0, messageSize: 0, instead: { ...frame, code: codeIfDropped } });
  }

  /** @param {Outgoing} outgoing */
  #submit(outgoing) {
    if (this.#queue.length === 0 && this.tunnel.unsentBytes < HIGH_WATER && this.#canWrite(outgoing)) return this.#write(outgoing);
    this.#queue.push({ ...outgoing, bytes: outgoing.bytes.slice() }); // a view would keep the whole block that frames share
    this.#queuedBytes += outgoing.bytes.length;
    this.tunnel.waiting.add(this);
  }

  /** Sends a message, and returns false if it was unreliable and dropped. @param {Frame & { flags: number, payload: Uint8Array }} frame */
  sendMessage(frame) {
    const { flags, payload } = frame, size = payload.length;
    if (flags & UNRELIABLE) {
      if (!this.tunnel.admitsUnreliable(this)) {
        this.#dropped.count++;
        this.#dropped.at = performance.now();
        return false;
      }
      this.tunnel.send(frame);
    } else if (size <= FRAGMENT) {
      this.send(frame, size + OVERHEAD);
    } else {
      this.send({ ...frame, flags: flags | MORE, size, payload: payload.subarray(0, FRAGMENT) }, FRAGMENT + OVERHEAD, size);
      for (let at = FRAGMENT; at < size; at += FRAGMENT) {
        const part = payload.subarray(at, at + FRAGMENT);
        this.send({ ...frame, flags: flags | CONT | (at + FRAGMENT < size ? MORE : 0), payload: part }, part.length);
      }
    }
    return true;
  }

  /** Writes the first queued frame if the credit allows, and moves this uplink to the end of the round robin. */
  sendQueuedFrame() {
    const outgoing = this.#queue.peek();
    if (!outgoing || !this.#canWrite(outgoing)) return;
    this.#queue.shift();
    this.#queuedBytes -= outgoing.bytes.length;
    this.#write(outgoing);
    this.tunnel.waiting.delete(this);
    if (this.#queue.length) this.tunnel.waiting.add(this);
    else this.#wakeDrained();
  }

  /** @param {number} size */
  addCredit(size) {
    this.#credit = Math.min(this.#credit + size, this.tunnel.window);
    if (this.#sendingSize) {
      this.#deliveries ??= new Deliveries();
      const window = this.#deliveries.windowAfter(size, this.tunnel.stale.roundTrip);
      this.#messageOverdraft = Math.max(window - keptCredit(this.#sendingSize), 0);
    }
    if (this.#queue.length) this.tunnel.scheduleFlush();
  }

  /**
   * Returns a copy of the message that a frame completes, if any. Call `consume` after handling a reliable message.
   * @param {Required<Frame>} frame
   * @param {number} limit
   */
  assemble({ flags, size, payload }, limit) {
    if (!(flags & (MORE | CONT))) return Buffer.from(payload);
    if (!(flags & CONT)) {
      if (size > limit) throw new Error(`an incoming message of ${size} bytes exceeds the limit of ${limit}`);
      if (this.#partial) this.consume(this.#partial.received); // the node has abandoned the previous message
      this.#partial = { size, received: 0, parts: [] };
    }
    const partial = this.#partial;
    if (!partial) return void this.#returnCredit(payload.length);
    partial.received += payload.length;
    if (flags & MORE ? partial.received >= partial.size : partial.received !== partial.size) {
      throw new Error(`the fragments of a message total ${partial.received} bytes, want ${partial.size}`);
    }
    partial.parts.push(Buffer.from(payload));
    this.#returnCredit(Math.min(payload.length, partial.received - keptCredit(partial.received)));
    if (flags & MORE) return;
    this.#partial = undefined;
    return Buffer.concat(partial.parts);
  }

  /** Gives the node back the credit for a reliable message. @param {number} size */
  consume(size) {
    this.#returnCredit(keptCredit(size) + OVERHEAD);
  }

  /** Drops the queued frames and ignores further frames. Queued Close frames are still sent, because they free their channels. */
  end() {
    this.ended = true;
    for (const channel of this.channels) channel.unregister();
    for (let outgoing = this.#queue.shift(); outgoing; outgoing = this.#queue.shift()) {
      if (outgoing.instead) this.tunnel.send(outgoing.instead);
      else if (outgoing.bytes[TYPE_OFFSET] === CLOSE) this.tunnel.write(outgoing.bytes);
    }
    this.#queuedBytes = 0;
    this.#setSendingSize(0);
    this.tunnel.waiting.delete(this);
    this.tunnel.scheduleFlush(); // another room may now start a large message
    this.#wakeDrained();
  }

  #wakeDrained() {
    for (const wake of this.#onDrained.splice(0)) wake();
  }

  /** @param {number} size */
  #returnCredit(size) {
    this.#uncredited += size;
    if (this.#uncredited < WINDOW / 8 || this.ended) return;
    this.tunnel.send({ type: CREDIT, room: this.#room, size: this.#uncredited });
    this.#uncredited = 0;
  }

  /** @param {Outgoing} outgoing */
  #canWrite({ cost, messageSize }) {
    if (!messageSize) return cost <= Math.max(this.#credit + this.overdraft + this.#messageOverdraft, 0);
    const { window, unfinishedBytes } = this.tunnel;
    return this.#credit >= Math.min(messageSize + OVERHEAD, window * 3 / 4) && unfinishedBytes + messageSize <= MAX_UNFINISHED;
  }

  /** @param {Outgoing} outgoing */
  #write({ bytes, cost, messageSize }) {
    const isLastFragment = (bytes[FLAGS_OFFSET] & (MORE | CONT)) === CONT;
    this.#credit -= cost;
    if (messageSize || isLastFragment) this.#setSendingSize(messageSize);
    this.tunnel.write(bytes);
  }

  /** @param {number} size */
  #setSendingSize(size) {
    this.tunnel.unfinishedBytes += size - this.#sendingSize;
    this.#sendingSize = size;
    this.#messageOverdraft = 0;
  }
}
