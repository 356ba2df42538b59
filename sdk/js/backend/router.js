import { ACK, CLOSE, CREDIT, DATA, NEW_ROOM, NOT_OWNER, OPEN, REPEAT, ROOM_REFUSE, ROOM_RELEASE, ROOM_RELEASED } from "./codec.js";
import { ASK_ACTIVITY, reportActivity } from "./room/activity.js";
import { ACK_NOW, ALARM, FETCH, HANDLED, POST, ROOM_STORE, ROUND_TRIP, TRACE, TRACE_WATCHDOG, decodeJoin } from "./tunnel/bodies.js";
import { FailureLog } from "./room/failure-log.js";
import { Exchange } from "./requests/exchange.js";
import { logGraceChange } from "./tunnel/grace.js";
import { Lease } from "./tunnel/lease.js";
import { LimitedWarning } from "./pacing/limited-warning.js";
import { FAILED, StoreMonitor } from "./commit/monitor.js";
import { StoreScanner } from "./commit/scan.js";
import { Retries } from "./room/retries.js";
import { ASK_CHECK, answerCheck } from "./room/rollout.js";
import { TunnelFetches } from "./requests/room-fetch.js";
import { nameOf } from "./room/name.js";
import { RoomState } from "./room/room.js";
import { FairShare } from "./pacing/fair-share.js";
import { SlowCalls } from "./room/slow-calls.js";
import { CAUSES, Stalls } from "./room/stalls.js";
import { logPostponement } from "./room/trace.js";
import { Uplink } from "./tunnel/uplink.js";
/** @import { Frame } from "./codec.js" */
/** @import { Log } from "./backend.js" */
/** @import { Kinds } from "./room/kinds.js" */
/** @import { Bucket } from "./store/store.js" */
/** @import { Tunnel } from "./tunnel/tunnel.js" */

/** @typedef {{ maxMessage: number, keep: number, rejoinWait: number, finishWithin: number, grace?: number, releaseAfter?: number, saveEvery?: number, pauseAfter?: number }} Limits */

/** The code with which a node closes a channel after it has lost the client's connection. */
const ABNORMAL = 1006;

const LOG_INTERVAL_MS = 10_000, MAX_POST_WARNINGS = 10;

/** Has the backend's rooms, and passes each frame to its room. */
export class Router {
  /** @type {Map<bigint, RoomState>} */
  rooms = new Map();
  /** Whether the backend is shutting down. The node then resends unhandled messages to the next backend. */
  stopping = false;
  /** Whether requests may begin, must wait, or go back to the node. @type {"open" | "paused" | "refused"} */
  intake = "open";
  /** The app's ID, once a node has told it. @type {Buffer | undefined} */
  app;
  /** The rooms that this backend has lately failed to save, by their ID. @type {Map<string, import("./commit/unsavable.js").Candidates>} */
  unsavableRooms = new Map();
  retries = new Retries();
  failureLog = new FailureLog();
  startedAt = Date.now();
  /** Evicted rooms with unfinished handlers. @type {Map<bigint, Promise<void>>} */
  #finishing = new Map();
  /** @type {import("./room/streaks.js").UnloadedStreaks} */
  #streaks = new Map();
  /** The Trace frames of rooms that are about to be loaded. @type {Map<bigint, Required<Frame>[]>} */
  #earlyTraces = new Map();
  #onRemove = () => {};

  /** @param {Kinds} kinds @param {Log} log @param {Limits} limits @param {Bucket} [store] */
  constructor(kinds, log, limits, store) {
    this.store = store && new StoreMonitor(store, log);
    /** The store without its monitor, for reads that say nothing about its health. */
    this.bucket = store;
    this.scanner = store && this.store && new StoreScanner(store, this.store, log, () => this.rooms.size > 0);
    this.kinds = kinds;
    this.log = log;
    this.limits = limits;
    /** Handlers start only while the lease is held. */
    this.lease = new Lease(limits.grace, (change) => logGraceChange(log, change));
    this.stalls = new Stalls(log);
    this.slowCalls = new SlowCalls(this.stalls);
    this.fairShare = new FairShare();
    /** A greedy user is delayed again and again. */
    this.shareWarnings = new LimitedWarning(LOG_INTERVAL_MS);
    /** A store that fails does so for all rooms. */
    this.rejectedCommits = new LimitedWarning(LOG_INTERVAL_MS);
    /** Many rooms may post to a target that fails. */
    this.postWarnings = new LimitedWarning(LOG_INTERVAL_MS, MAX_POST_WARNINGS);
    /** A room without space for another idempotency key rejects every retry. */
    this.keyWarnings = new LimitedWarning(LOG_INTERVAL_MS);
  }

  get sessionCount() {
    let count = 0;
    for (const room of this.rooms.values()) count += room.sessions.byKey.size;
    return count;
  }

  /** @param {Tunnel} tunnel @param {Required<Frame>} frame */
  handle(tunnel, frame) {
    const channel = tunnel.channels.get(frame.channel);
    if (channel instanceof Exchange) return channel.handle(frame);
    switch (frame.type) {
      case DATA:
        return channel?.session.room.sessions.receive(channel, frame);
      case OPEN:
        return this.#open(tunnel, frame);
      case HANDLED:
        return this.#findOrLoad(tunnel, frame).sessions.recordHandled(frame);
      case ROOM_STORE:
        return this.#move(tunnel, frame);
      case NEW_ROOM:
        return this.#create(tunnel, frame);
      case CLOSE:
        if (channel) return channel.session.room.sessions.channelClosed(channel, frame.code === ABNORMAL);
        return tunnel.send({ type: CLOSE, channel: frame.channel, code: 1000 }); // the channel's room has ended
      case CREDIT:
        return this.rooms.get(frame.room)?.uplink.addCredit(frame.size);
      case ROOM_RELEASED:
      case NOT_OWNER:
        return this.#find(frame)?.evict();
      case ROOM_REFUSE:
        return this.#find(frame)?.cancelCreate();
      case ALARM:
        return this.#find(frame)?.reminder.receive(frame);
      case POST:
        return this.#find(frame)?.posts.receive(frame);
      case FETCH:
        return TunnelFetches.of(tunnel).receive(frame);
      case TRACE:
        if (frame.size === TRACE_WATCHDOG) return void tunnel.watchdog?.open(frame.client);
        if (frame.size === ASK_CHECK) return answerCheck(this, tunnel, frame);
        return frame.size === ASK_ACTIVITY ? reportActivity(tunnel, frame, this.#find(frame)) : this.#trace(frame);
      case ROUND_TRIP:
        return channel?.session.room.sessions.roundTrip(channel, frame.size);
      case ACK_NOW:
        return channel?.session.room.sessions.ackNow(channel.session, frame.seq);
      case ACK:
        return channel?.session.sent.ack(frame.seq);
      case REPEAT: // a task waits until the room's queue has space
        return channel?.session.room.enqueue(() => channel.resend(frame.seq));
      default:
        throw new Error(`the node sent unexpected frame type ${frame.type}`);
    }
  }

  /** Moves the rooms to a new tunnel. @param {Tunnel} tunnel */
  resume(tunnel) {
    this.#earlyTraces.clear();
    this.app = tunnel.app ?? this.app;
    if (!this.stopping) this.intake = "open";
    for (const room of this.rooms.values()) {
      room.uplink = new Uplink(tunnel, room.id, room.dropped);
      room.reminder.resume();
      room.sessions.resume();
      room.posts.resume();
      room.failures.streaks.resume();
    }
  }

  /**
   * Releases the empty rooms that have reminders, and resolves when they have left. The cluster would otherwise load them all again
   * when this backend stops.
   */
  async restEmptyRooms() {
    const empty = [...this.rooms.values()].filter((room) => room.reminder.exists && room.empty && room.phase === "active");
    for (const room of empty) room.release();
    for (const room of empty) while (this.rooms.get(room.id) === room) await new Promise((resolve) => this.#onRemove = () => resolve(null));
  }

  /** Prepares the end of the tunnel: lets the requests that have begun finish, and the node repeat all others. @param {number} ms */
  async settleRequests(ms) {
    this.intake = "paused";
    await Promise.all([...this.rooms.values()].filter((room) => room.requests.size).map((room) => room.requests.settle(ms)));
    this.intake = "refused";
    for (const room of this.rooms.values()) room.requests.refuseWaiting();
  }

  /** @param {RoomState} room */
  remove(room) {
    this.rooms.delete(room.id);
    room.failures.streaks.keepIn(this.#streaks);
    this.#onRemove();
    this.delayLoad(room.id, room.idle());
  }

  /** Makes a room's next load wait for handlers that still run under its ID. @param {bigint} id @param {Promise<unknown>} handlers */
  delayLoad(id, handlers) {
    const finished = handlers.then(() => {
      if (this.#finishing.get(id) === finished) this.#finishing.delete(id);
    });
    this.#finishing.set(id, finished);
  }

  /** Reports whether handlers may run under a room's ID. @param {bigint} id */
  hasHandlersOf(id) {
    return this.rooms.has(id) || this.#finishing.has(id);
  }

  /** Returns a router with the same handlers and options, for a copy of a room. @param {Log} log */
  withoutRooms(log) {
    return new Router(this.kinds, log, this.limits, this.bucket);
  }

  /** Waits until the tasks queued so far have finished, and their output has left the rooms' queues. */
  async flush() {
    await Promise.all([...this.rooms.values()].map((room) => {
      room.enqueueBarrier(() => room.uplink.drained());
      return room.idle();
    }));
  }

  /** Commits the changes of all stored rooms, after the tasks queued so far. Call it when the backend has stopped its rooms. */
  async commitRooms() {
    for (const room of this.rooms.values()) this.stalls.beginRelease(room);
    await Promise.all([...this.rooms.values()].filter((room) => room.commits).map((room) => {
      room.enqueue(() => {
        if (room.phase === "active") return room.commits?.saveWithRetries();
      });
      return room.idle();
    }));
  }

  /** Evicts all rooms and waits for their handlers. */
  async evictAll() {
    for (const room of this.rooms.values()) room.evict();
    await Promise.all(this.#finishing.values());
  }

  /** @param {Tunnel} tunnel @param {Required<Frame>} frame */
  #open(tunnel, frame) {
    const join = decodeJoin(frame.payload), room = this.#findOrLoad(tunnel, frame, { wake: join.head?.wake, post: join.head?.post });
    join.roomName = nameOf(room.api.id, join.roomName);
    room.naming.offered ||= join.roomName;
    if (!join.head?.wake) room.kind.noteCaller();
    if (join.head && join.info.transport === "http") room.requests.open(frame, join, join.head);
    else room.sessions.open(frame, join);
  }

  /** @param {Tunnel} tunnel @param {Required<Frame>} frame @param {import("./room/room.js").Start} start */
  #findOrLoad(tunnel, frame, start = {}) {
    const existing = this.#find(frame), room = existing ?? this.#add(tunnel, frame);
    if (!existing) room.initialize(start);
    return room;
  }

  /**
   * Starts a move. A room that is not in memory is released at once. So is one whose store has failed, because its tasks may hang,
   * and its clients resend all that it has not committed.
   * @param {Tunnel} tunnel @param {Required<Frame>} frame
   */
  #move(tunnel, frame) {
    const room = this.#find(frame);
    if (room && this.store?.health !== FAILED) return room.move();
    room?.evict();
    tunnel.send({ type: ROOM_RELEASE, room: frame.room, epoch: frame.epoch });
  }

  /** @param {Tunnel} tunnel @param {Required<Frame>} frame */
  #create(tunnel, frame) {
    const room = this.#find(frame) ?? this.#add(tunnel, frame);
    const data = room.uplink.assemble(frame, this.limits.maxMessage), user = String(frame.user);
    room.expiry.acceptSession();
    if (!data) return;
    room.uplink.consume(data.length);
    room.initialize({ creation: { user, data } });
  }

  /** @param {Required<Frame>} frame */
  #trace(frame) {
    const logged = logPostponement(frame, this.log, this.rooms.get(frame.room)?.label);
    if (logged) return;
    const room = this.#find(frame);
    if (room) room.trace.receive(frame);
    else this.#earlyTraces.set(frame.room, [...this.#earlyTraces.get(frame.room) ?? [], frame]);
  }

  /** @param {Required<Frame>} frame */
  #find(frame) {
    const room = this.rooms.get(frame.room);
    return room?.epoch === frame.epoch ? room : undefined;
  }

  /** Adds a room. Its handlers wait for the handlers of the room's previous epoch. @param {Tunnel} tunnel @param {Required<Frame>} frame */
  #add(tunnel, { room: id, epoch }) {
    this.rooms.get(id)?.evict();
    const room = new RoomState(this, tunnel, id, epoch), previous = this.#finishing.get(id);
    for (const frame of this.#earlyTraces.get(id) ?? []) if (frame.epoch === epoch) room.trace.receive(frame);
    this.#earlyTraces.delete(id);
    if (previous) room.enqueue(() => this.stalls.during(room, CAUSES.previous, previous));
    room.failures.streaks.takeFrom(this.#streaks);
    this.rooms.set(id, room);
    return room;
  }
}
