import { CLOSE, FRAGMENT, GO_AWAY, HEARTBEAT, HEARTBEAT_ACK, HELLO, REGISTERED, decode, encode } from "../codec.js";
import {
  BASELINE, BASELINE_MORE, FINISH, FINISH_ASK, FINISH_BUSY, FINISH_PAUSE, FINISH_PAUSED, FINISH_TIME, GRACE, MORE_FEATURES, NODES, OFFER,
  clusterOfOffer, decodeRegistered, encodeProbe,
} from "./bodies.js";
import { CloseError } from "../checks.js";
import { GraceFitter } from "./grace.js";
import { leaseWithin, now } from "./lease.js";
import { encodeOffer } from "./offer.js";
import { StaleFilter } from "./stale.js";
import { Turns } from "./turns.js";
/** @import { Duplex } from "node:stream" */
/** @import { Lease, Moment } from "./lease.js" */
/** @import { Frame } from "../codec.js" */
/** @import { Exchange } from "../requests/exchange.js" */
/** @import { Channel } from "../sessions/session.js" */
/** @import { Uplink } from "./uplink.js" */

/** The number of unsent bytes at which rooms start to queue their frames. */
export const HIGH_WATER = 128 << 10;

/** Bounds the memory of the unreliable messages that handlers send in one turn of the event loop. */
const MAX_BATCH_BYTES = 64 << 20;
const MAX_FRAME = FRAGMENT + 2048;
const MAX_SILENT_HEARTBEATS = 3;
// With a lease, the backend renews at least this often, and leaves a silent node sooner.
const MAX_RENEW_MS = 500, SILENT_NODE_MS = 2500;
const MAX_UNANSWERED_HEARTBEATS = 256;
const LINGER_MS = 2000;
// A GoAway with this code means that other nodes may have no leader. The old node's lease is running out, so a probe is short.
const TRY_LATER = 1013;
export const PROBE_MS = 1000;

/**
 * @typedef {object} TunnelEvents
 * @property {Lease} lease the backend's lease, which the tunnel renews and ends
 * @property {() => Promise<void>} probed delays the registration after a successful probe
 * @property {() => Uint8Array} connected returns the registration
 * @property {() => void} attached
 * @property {() => void} detached runs as soon as an attached tunnel has ended
 * @property {(frame: Required<Frame>) => void} frame
 * @property {(addresses: string[]) => void} nodes receives each list of the cluster's addresses
 * @property {() => { sessions: number, permille: number }} heartbeat returns the load to report
 * @property {() => void} [dropping] runs when the tunnel begins to drop unreliable messages
 * @property {() => number} [health] returns a value that replaces the load at once, or 0
 */

/** The node lacks features that the backend requires. */
export class OldNodeError extends Error {
  constructor() {
    super("the node is too old for this backend; upgrade the node to 0.8.0 or later");
  }
}

/** One connection to a node. It handles the handshake, framing, batched writes and heartbeats. */
export class Tunnel {
  /** @type {Map<number, Channel | Exchange>} */
  channels = new Map();
  /** Channels with handled messages that the next write acknowledges. @type {Set<Channel>} */
  unacknowledged = new Set();
  /** Uplinks with queued frames, in round-robin order. @type {Set<Uplink>} */
  waiting = new Set();
  /** The credit that the node grants each room. It is 0 until the node has accepted the registration. */
  window = 0;
  /** The total size of the messages that are partly sent. */
  unfinishedBytes = 0;
  /** What all responses have in flight because their windows have grown. */
  borrowed = 0;
  stale = new StaleFilter(() => this.#events.dropping?.());
  /** The ID of the backend's app. @type {Buffer | undefined} */
  app;
  /** The incarnation of the node's cluster, if the node names one. @type {string | undefined} */
  cluster;
  /** The backend's ID in that cluster. */
  backendID = 0n;
  /** The further features that both ends have offered. */
  moreFeatures = 0;
  /** Whether the tunnel has ended because the node was silent. */
  silent = false;
  /** Whether the node's grants no longer extend the lease. */
  ignoresGrants = false;
  /** Whether the node's last GoAway has asked the backend to probe the next node. */
  mustProbe = false;
  /** Whether the node has yet to answer a probe. The registration follows the answer. */
  probing = false;
  /** The region that the registration has asked for. @type {Buffer} */
  nodeRegion = Buffer.alloc(0);
  /** `least` is the shortest round trip of a heartbeat in milliseconds, or 0 if there is none yet. */
  heartbeatTime = { least: 0 };
  /** @type {import("./watchdog-connection.js").WatchdogConnection | undefined} */
  watchdog;

  #sentHeartbeat = 0;
  /** The number of heartbeats in the node's heartbeat interval. It exceeds 1 if they also renew a lease. */
  #heartbeatsPerInterval = 1;
  #socket;
  #events;
  #timeout;
  #timer;
  /** @type {Buffer} */
  #input = Buffer.alloc(0);
  /** It is undefined once the tunnel has ended. @type {((cause: Error) => void) | undefined} */
  #resolveClosed;
  /** @type {(attached: boolean) => void} */
  #resolveOpened = () => {};
  /** @type {(asked: boolean) => void} */
  #resolveGoAway = () => {};
  /** @type {((seq: number) => void) | undefined} */
  #onHeartbeatAck;
  #onFinished = () => {};
  /** It is undefined unless an answer is due. @type {((paused: boolean) => void) | undefined} */
  #onPauseAnswer;
  #helloRead = false;
  /** The bits of the node's hello. */
  #features = 0;
  #load = { sessions: 0, permille: 0 };
  #silentHeartbeats = 0;
  #maxSilentHeartbeats = MAX_SILENT_HEARTBEATS;
  /** When each unanswered renewal was sent. It is undefined if the node grants no leases. @type {Map<number, Moment> | undefined} */
  #renewals;
  /** @type {GraceFitter | undefined} */
  #fitter;
  /** @type {Uint8Array[]} */
  #batch = [];
  #batchBytes = 0;
  #flushScheduled = false;
  /** Counts the flushes. */
  #batchNumber = 0;
  #turns = new Turns();
  #error = new Error("the node closed the connection");

  /**
   * @param {{ socket: Duplex, timeout: number, probe?: boolean }} connection its socket is connected, or about to report an error
   * @param {TunnelEvents} events
   */
  constructor({ socket, timeout, probe = false }, events) {
    this.#socket = socket;
    this.#events = events;
    this.#timeout = timeout;
    this.probing = probe;
    this.#timer = this.#expireAfter(probe ? PROBE_MS : timeout);
    if (!socket.destroyed) socket.write(probe ? encodeProbe() : events.connected());
    socket.on("error", (error) => this.#error = error);
    socket.on("data", (/** @type {Buffer} */ chunk) => {
      try {
        this.#read(chunk);
      } catch (error) {
        socket.destroy(/** @type {Error} */ (error));
      }
    });
    /** Resolves with the cause when the connection has ended. @type {Promise<Error>} */
    this.closed = new Promise((resolve) => this.#resolveClosed = resolve);
    /** Resolves with whether the node has accepted the registration. @type {Promise<boolean>} */
    this.opened = new Promise((resolve) => this.#resolveOpened = resolve);
    socket.on("close", () => this.#finish());
  }

  /** @param {number} ms @returns {NodeJS.Timeout} */
  #expireAfter(ms) {
    return setTimeout(() => this.#socket.destroy(new Error(`no response within ${ms} ms`)), ms);
  }

  /** Resolves with true after a GoAway, and with false when the tunnel has ended. @returns {Promise<boolean>} */
  nextGoAway() {
    return new Promise((resolve) => this.#resolveClosed ? this.#resolveGoAway = resolve : resolve(false));
  }

  /** Tells the node how long requests may take before a move or a stop. @param {number} ms */
  setFinishTime(ms) {
    this.send({ type: FINISH, index: FINISH_TIME, size: ms });
  }

  /** Resolves when the node has let the requests finish, or when the tunnel has ended. */
  async prepareStop() {
    if (!this.window) return;
    this.#sendLoad(++this.#sentHeartbeat); // the load keeps new rooms away
    this.send({ type: FINISH, index: FINISH_ASK });
    await Promise.race([this.closed, new Promise((resolve) => this.#onFinished = () => resolve(null))]);
  }

  /** Resolves with true once no request is open and the node lets new ones wait, or with false if one does not end soon. @returns {Promise<boolean>} */
  pauseRequests() {
    if (this.#onPauseAnswer) return Promise.resolve(false); // the answer to an abandoned call must not count for this one
    this.send({ type: FINISH, index: FINISH_PAUSE });
    return new Promise((resolve) => this.#onPauseAnswer = resolve);
  }

  /** Ends the lease, and tells the node that the backend stops. */
  goAway() {
    this.ignoresGrants = true;
    this.#events.lease.end();
    this.send({ type: GO_AWAY, code: 1001 });
  }

  /** Resolves when the node has read all frames so far, or when the tunnel has ended. */
  roundTrip() {
    if (!this.window) return Promise.resolve();
    const seq = ++this.#sentHeartbeat;
    this.#sendLoad(seq);
    return Promise.race([this.closed, new Promise((resolve) => this.#onHeartbeatAck = (acked) => acked >= seq && resolve(null))]);
  }

  /** Ends the tunnel at once, because the node may never close its end. */
  abandon() {
    this.#error = new Error("the node is draining");
    this.close();
    this.#finish();
  }

  /** Ends the lease and reports the end of the tunnel. The socket may still be writing its last bytes. */
  #finish() {
    if (!this.#resolveClosed) return;
    clearTimeout(this.#timer);
    this.#resolveClosed(this.#error);
    this.#resolveClosed = undefined;
    this.#resolveOpened(false);
    this.#resolveGoAway(false);
    this.watchdog?.close();
    if (!this.window) return; // the lease belongs to the previous tunnel
    this.#events.lease.end();
    this.#events.detached();
  }

  get unsentBytes() {
    return this.#batchBytes + this.#socket.writableLength;
  }

  /**
   * Reports whether a room may send an unreliable message. The answer holds until the next flush, so that all of a room's players get or
   * lose the same tick. The unflushed batch is not a backlog, because the network has had no chance to take it.
   * @param {Uplink} uplink
   */
  admitsUnreliable(uplink) {
    const { verdict } = uplink;
    if (verdict.batch !== this.#batchNumber) {
      const isCongested = this.#socket.writableLength >= 2 * HIGH_WATER || uplink.dropsStale && this.stale.drops();
      verdict.batch = this.#batchNumber;
      verdict.admits = this.#turns.take(uplink, isCongested);
      this.scheduleFlush(); // ends the verdict, and sends a heartbeat if the filter needs one
    }
    return verdict.admits && this.#batchBytes < MAX_BATCH_BYTES;
  }

  /** Sends a frame ahead of the rooms' queues. @param {Frame} frame */
  send(frame) {
    this.write(encode(frame));
  }

  /**
   * Sends a frame at once. If an earlier write is pending, it returns a promise that the frame has left or the tunnel has ended.
   * @param {Frame} frame @returns {Promise<void> | void}
   */
  sendNow(frame) {
    const mustWait = this.#socket.writable && this.#socket.writableLength > 0;
    this.send(frame);
    return mustWait ? new Promise((resolve) => this.#flush(resolve)) : this.#flush();
  }

  /** Writes frames without the event loop. It bypasses the batch, which the blocked code may be changing. @param {Uint8Array} bytes */
  reportBlocking(bytes) {
    const socket = this.watchdog?.socket ?? this.#socket;
    if (socket.writable) socket.write(bytes);
  }

  /** @param {Uint8Array} bytes */
  write(bytes) {
    this.#batch.push(bytes);
    this.#batchBytes += bytes.length;
    this.stale.queued(bytes.length);
    this.scheduleFlush();
  }

  /** Schedules one write for all the output of this turn of the event loop. */
  scheduleFlush() {
    if (this.#flushScheduled) return;
    this.#flushScheduled = true;
    setImmediate(() => this.#flush());
  }

  /** Writes the pending output and ends the connection. */
  close() {
    if (!this.#resolveClosed) return;
    if (!this.window) return void this.#socket.destroy();
    this.#events.lease.end(); // the rooms may move as soon as the tunnel has closed
    this.#flush();
    this.#socket.end();
    setTimeout(() => this.#socket.destroy(), LINGER_MS).unref();
  }

  /** @param {() => void} [onWritten] */
  #flush(onWritten) {
    for (const uplink of this.waiting) {
      if (this.unsentBytes >= HIGH_WATER) break;
      uplink.sendQueuedFrame();
    }
    for (const channel of this.unacknowledged) channel.acknowledge();
    if (this.stale.needsHeartbeat) this.#sendLoad(0); // no renewal has this number
    if (this.#batchBytes && this.#socket.writable) {
      this.#socket.write(Buffer.concat(this.#batch, this.#batchBytes), () => {
        onWritten?.();
        if (this.waiting.size) this.scheduleFlush();
      });
    }
    this.#batch = [];
    this.#batchBytes = 0;
    this.#batchNumber++;
    this.#flushScheduled = false;
  }

  /** @param {Buffer} chunk */
  #read(chunk) {
    this.#silentHeartbeats = 0;
    const input = this.#input.length ? Buffer.concat([this.#input, chunk]) : chunk;
    let at = 0;
    if (!this.#helloRead && input.length >= HELLO.length) {
      if (input.compare(HELLO, 0, 4, 0, 4) !== 0) throw new Error("the server uses another protocol");
      this.#helloRead = true;
      this.#features = input.readUInt32BE(HELLO.length - 4);
      at = HELLO.length;
    }
    while (this.#helloRead && at + 4 <= input.length) {
      const size = 4 + input.readUInt32BE(at);
      if (size > MAX_FRAME) throw new Error(`a frame of ${size} bytes exceeds the limit of ${MAX_FRAME}`);
      if (at + size > input.length) break;
      this.#handle(decode(input.subarray(at + 4, at + size)));
      at += size;
    }
    this.#input = input.subarray(at);
  }

  /** @param {Required<Frame>} frame */
  #handle(frame) {
    if (!this.#resolveClosed) return;
    if (frame.type === CLOSE && frame.channel === 0) throw new CloseError(frame.code, String(frame.payload));
    if (this.probing) return this.#completeProbe(frame);
    if (!this.window) return this.#completeHandshake(frame);
    switch (frame.type) {
      case HEARTBEAT:
        return this.send({ type: HEARTBEAT_ACK, seq: frame.seq });
      case HEARTBEAT_ACK:
        this.stale.heartbeatAnswered();
        this.#onHeartbeatAck?.(frame.seq);
        return this.#extendLease(frame);
      case FINISH:
        return this.#handleFinish(frame);
      case NODES:
        return this.#events.nodes(String(frame.payload).split(" ").filter(Boolean));
      case GO_AWAY:
        this.mustProbe = frame.code === TRY_LATER;
        return this.#resolveGoAway(true);
      default:
        this.#events.frame(frame);
    }
  }

  /** @param {Required<Frame>} frame */
  #handleFinish({ index }) {
    if (index !== FINISH_PAUSED && index !== FINISH_BUSY) return this.#onFinished();
    this.#onPauseAnswer?.(index === FINISH_PAUSED);
    this.#onPauseAnswer = undefined;
  }

  /** @param {Required<Frame>} frame */
  #completeProbe(frame) {
    if (frame.type !== HEARTBEAT_ACK) throw new Error(`the node replied to the probe with frame type ${frame.type}`);
    this.probing = this.#helloRead = false;
    clearTimeout(this.#timer);
    this.#events.probed().then(() => {
      if (this.#socket.destroyed) return;
      this.#timer = this.#expireAfter(this.#timeout);
      this.#socket.write(this.#events.connected());
    });
  }

  /** @param {Required<Frame>} frame */
  #completeHandshake(frame) {
    if (frame.type === OFFER) {
      this.moreFeatures = frame.payload[0] & MORE_FEATURES;
      this.cluster = clusterOfOffer(frame.payload);
      return this.send({ type: OFFER, payload: encodeOffer(this.#socket) });
    }
    if (frame.type !== REGISTERED) throw new Error(`the node replied to the registration with frame type ${frame.type}`);
    if (BASELINE & ~this.#features || BASELINE_MORE & ~this.moreFeatures) throw new OldNodeError();

    const { backendID, heartbeatMs, window, leaseMs, region, app } = decodeRegistered(frame.payload);
    const { leastGrace, grace } = this.#events.lease;
    const intervalMs = leaseMs ? Math.min(leaseMs / 4, leaseWithin(leastGrace) / 4, MAX_RENEW_MS) : heartbeatMs;
    this.window = window;
    this.nodeRegion = region;
    this.app = app;
    this.backendID = backendID;
    this.#heartbeatsPerInterval = Math.ceil(heartbeatMs / intervalMs);
    clearTimeout(this.#timer);
    this.#timer = setInterval(() => this.#sendHeartbeat(), intervalMs);
    this.#events.attached();
    this.#resolveOpened(true);
    if (!leaseMs) return this.#events.lease.extend(now(), Infinity);
    this.#renewals = new Map();
    this.#fitter = new GraceFitter(leastGrace, grace);
    this.#maxSilentHeartbeats = SILENT_NODE_MS / intervalMs;
    this.#sendHeartbeat();
  }

  /** @param {Required<Frame>} ack */
  #extendLease({ seq, size }) {
    const sent = this.#renewals?.get(seq);
    this.#renewals?.delete(seq);
    if (sent) this.heartbeatTime.least = Math.min(this.heartbeatTime.least || Infinity, performance.now() - sent.monotonic);
    const { lease } = this.#events;
    if (!sent || !this.#socket.writable || this.ignoresGrants) return;
    lease.extend(sent, Math.min(size, lease.longest));
    this.#fitGrace(sent, size);
  }

  /** Asks for the grace period that the round trip needs. @param {Moment} sent @param {number} granted */
  #fitGrace(sent, granted) {
    const change = this.#fitter?.observe({ sent: sent.monotonic, answered: performance.now(), granted });
    if (!change) return;
    this.#events.lease.changeGrace(change, sent);
    if (change.to !== change.from) this.send({ type: GRACE, size: change.to });
  }

  #sendHeartbeat() {
    // Count ticks instead of elapsed time, so that a pause of this process does not look like a silent node.
    this.silent = ++this.#silentHeartbeats > this.#maxSilentHeartbeats;
    if (this.silent) return void this.#socket.destroy(new Error("the node stopped responding"));
    const seq = ++this.#sentHeartbeat;
    if (seq % this.#heartbeatsPerInterval === 0) this.#load = this.#events.heartbeat();
    this.#renewals?.set(seq, now()).delete(seq - MAX_UNANSWERED_HEARTBEATS);
    this.#sendLoad(seq);
  }

  /** @param {number} seq */
  #sendLoad(seq) {
    this.send({ type: HEARTBEAT, seq, index: this.#load.sessions, size: this.#events.health?.() || this.#load.permille });
    this.stale.heartbeatSent();
  }
}
