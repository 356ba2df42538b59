import { setImmediate as nextTurn } from "node:timers/promises";
import { WINDOW } from "../../shared/protocol.js";
import { Events, onlineSetOf } from "./events.js";
import { encodeMessage } from "./message.js";
import { OptimisticUpdates } from "./optimistic.js";
import { Sender } from "./sender.js";
import { entryOf } from "./shared-parts.js";
import { NO_UPDATE, Views } from "./views.js";
/** @import { Room, Session } from "@trunkline/backend" */
/** @import { Down, Reply } from "../../shared/protocol.js" */
/** @import { Kind } from "../host/kind.js" */
/** @import { Emitted, Snapshot } from "../host/run.js" */
/** @import { FrameStream } from "../realtime/frame-stream.js" */
/** @import { ViewRunner } from "./view-runner.js" */

/**
 * What the room's pages must be told about one step of the room.
 * @typedef {object} Change
 * @property {Snapshot} snapshot the room after the step
 * @property {Emitted[]} [events]
 * @property {string[]} [kicked] the users who still get the events that are addressed to them, although the step has taken them offline
 * @property {Session} [session] the receiver of `replies` and `sync`
 * @property {Reply[]} [replies]
 * @property {number} [sync] the number of the session's sync, whose `replies` are all that the room has for the page
 * @property {FrameStream} [stream] replaces the patches after that sync
 * @property {Session} [replaced] the page's previous session, which gets no further events
 * @property {boolean} [isCheckpointed] the change hurries no commit, and is sent by the next `showTick`
 * @property {boolean} [isLazy] the change's commit may wait for up to a second
 */
/** Events and replies that reveal nothing uncommitted. @typedef {Pick<Change, "events" | "session" | "replies">} Notice */
/** @typedef {Pick<Down, "sync" | "version" | "latest" | "life" | "replies" | "replaced">} Answers */
/**
 * What the Publisher remembers of a page that has sent a sync: its current view, and the answers that it has yet to get.
 * @typedef {object} Subscriber
 * @property {unknown} [view] the view that the page currently has
 * @property {Snapshot} [snapshot] what that view shows
 * @property {FrameStream} [stream]
 * @property {boolean} [isReplaced]
 * @property {boolean} [isDelivered] whether the stream's last frame was reliable
 * @property {boolean} [viewFailed] whether the page was told that its view throws
 * @property {Answers} [owed] the answers that the page gets with its next view
 */
/**
 * @typedef {object} Needs
 * @property {Room} room
 * @property {Kind} kind
 * @property {ViewRunner} views
 * @property {string} life the room's incarnation
 * @property {boolean} wasStored whether the room exists in the store, with its class's version
 * @property {(changes: Change[]) => void} onShown gets the changes of each flush, after the players
 */
/** @typedef {{ snapshot: Snapshot, isTick: boolean, isDeleted: boolean, sender: Sender }} Round */

/** The pause before a view that has thrown is tried again. */
const RETRY_MS = 1000;
/** Replies beyond this many bytes go into a further message, because a whole window of large results would exceed a message's limit. */
const MAX_REPLIES = 256 << 10;
/** This many replies are within MAX_REPLIES, or close enough, whatever their size. */
const FEW_REPLIES = 8;

/** The default of the backend's option `maxMessage`. */
const MAX_MESSAGE = 15 << 20;

/** Throws unless one function's events fit into a message for each user. @param {Emitted[]} events @param {number} [maxMessage] */
export function checkEvents(events, maxMessage = MAX_MESSAGE) {
  /** By recipient, which is undefined for all users. @type {Map<string | undefined, number>} */
  const sizes = new Map();
  for (const { message, user } of events) sizes.set(user, (sizes.get(user) ?? 0) + Buffer.byteLength(JSON.stringify(message)) + 1);
  const shared = '{"events":[}'.length + (sizes.get(undefined) ?? 0);
  for (const [user, size] of sizes) {
    if (shared + (user === undefined ? 0 : size) > maxMessage) throw new RangeError(`the events exceed the backend's maxMessage of ${maxMessage} bytes; send less data`);
  }
}

/** Sends a room's pages their views, events and replies after the commit. In an optimistic room, OptimisticUpdates releases some of them earlier. */
export class Publisher {
  #needs;
  #optimistic;
  /** @type {WeakMap<Session, Subscriber>} */
  #subscribers = new WeakMap();
  /** The changes that the next flush sends. @type {Change[]} */
  #due = [];
  /** The newest snapshot that pages may see. */
  #shown;
  /** The notices that wait behind a session's newest uncommitted change. @type {WeakMap<Session, Notice[]>} */
  #followers = new WeakMap();
  /** @type {NodeJS.Timeout | undefined} */
  #retry;

  /** @param {Needs} needs @param {Snapshot} loaded */
  constructor(needs, loaded) {
    /** The room as of its last commit. In a real-time room, its state may be empty. */
    this.committed = loaded;
    this.#shown = loaded;
    this.#needs = needs;
    this.#optimistic = needs.kind.isOptimistic ? new OptimisticUpdates(loaded, needs.wasStored) : undefined;
  }

  /** Whether a new or migrated optimistic room still waits for its first commit before it sends anything. */
  get isHolding() {
    return Boolean(this.#optimistic?.isHolding);
  }

  /**
   * Sends a change to the pages, unless the room leaves this backend first. Call it in the handler that made the change.
   * @param {Change} change
   */
  add(change) {
    if (change.isCheckpointed && this.#optimistic && !this.isHolding) return this.#makeDue(this.#optimistic.add(change));
    const { session } = change, followers = /** @type {Notice[]} */ ([]);
    if (session) this.#followers.set(session, followers);
    if (this.#optimistic) this.#sendEarly(this.#optimistic.add(change));
    // The state has been shown. Keeping it until the commit would retain a minute of ticks while the store is down.
    if (this.#needs.kind.realtime && !this.isHolding) change.snapshot = { ...change.snapshot, state: {} };
    void this.#needs.room.committed({ lazy: change.isLazy }).then((isStored) => {
      if (!isStored) return this.#optimistic?.discard(change); // the room has left, and its pages will ask the next backend
      if (!this.#due.length) queueMicrotask(() => this.flush()); // after the other changes of the same commit
      this.#makeDue(this.#optimistic ? this.#optimistic.commit(change) : [change]);
      this.#makeDue(followers);
      if (session && this.#followers.get(session) === followers) this.#followers.delete(session);
      this.committed = change.snapshot;
    });
  }

  /** Computes a session's view again, because it may have resumed with another token. @param {Session} session */
  refresh(session) {
    const subscriber = this.#subscribers.get(session);
    if (!subscriber?.snapshot) return;
    subscriber.snapshot = undefined;
    this.#sendEarly([{}]);
  }

  /** Stops computing the views of a session that has been closed. @param {Session} session */
  drop(session) {
    this.#subscribers.delete(session);
  }

  /** Sends a notice without waiting for a commit, except that it does not overtake its session's earlier calls. @param {Notice} notice */
  notify(notice) {
    const { events, session, replies } = notice, followers = session && this.#followers.get(session);
    if (!followers) return this.#sendEarly([notice]);
    if (!this.#optimistic) return void followers.push(notice);
    this.#sendEarly([{ events }]); // the earlier calls' events have left too
    followers.push({ session, replies });
  }

  /** Flushes in the next turn of the event loop, so that a burst of calls shares one round of views. @param {(Change | Notice)[]} changes */
  #sendEarly(changes) {
    if (changes.length && !this.#due.length) void nextTurn().then(() => this.flush());
    this.#makeDue(changes);
  }

  /** @param {(Change | Notice)[]} changes */
  #makeDue(changes) {
    for (const change of changes) {
      if ("snapshot" in change) this.#shown = change.snapshot;
      this.#due.push("snapshot" in change ? change : { ...change, snapshot: this.#shown });
    }
  }

  /** Sends each page its replies, its events and its view's update for all changes that are due. */
  flush(isTick = false) {
    const changes = this.#due.splice(0), snapshot = changes.at(-1)?.snapshot;
    if (!snapshot) return;
    for (const change of changes) this.#owe(change);
    this.#needs.views.watch(() => this.#show(snapshot, changes, isTick));
    this.#needs.onShown(changes);
  }

  /** Flushes, and sends each stream a frame even if nothing has changed, because clients pace their playback and inputs by frames. */
  showTick() {
    this.#makeDue([{}]);
    this.flush(true);
  }

  /** @param {Change} change */
  #owe({ session, sync, stream, replaced, replies = [] }) {
    if (!session) return;
    if (replaced) this.#subscribers.set(replaced, { isReplaced: true, owed: { replaced: true } });
    if (sync !== undefined) return void this.#subscribers.set(session, { stream, owed: { sync, ...this.#identityFor(session), replies } });
    const subscriber = this.#subscribers.get(session);
    if (!subscriber) return; // the page gets its replies with its sync
    const owed = subscriber.owed ??= {};
    owed.replies ??= [];
    owed.replies.push(...replies);
  }

  /** @param {Session} session @returns {Answers} */
  #identityFor(session) {
    const { kind: { clients }, life } = this.#needs, version = clients.of(session);
    return { version, latest: version < clients.newest ? clients.newest : undefined, life };
  }

  /** Updates every page that it can, and then throws the first exception. @param {Snapshot} snapshot @param {Change[]} changes */
  #show(snapshot, changes, isTick = false) {
    const events = new Events(changes), online = onlineSetOf(snapshot.online);
    /** Clients of different versions must not share a view. @type {Map<number, Views>} */
    const views = new Map();
    const { room, kind: { clients }, views: runner } = this.#needs;
    const newViews = () => new Views(runner.viewerOf(snapshot));
    const round = { snapshot, isTick, isDeleted: this.committed.phase === "deleted", sender: new Sender() };
    clearTimeout(this.#retry);
    const errors = [];

    for (const session of room.sessions) {
      const subscriber = this.#subscribers.get(session), ownEvents = events.textFor(session.user);
      try {
        if (!subscriber) round.sender.send(session, NO_UPDATE, ownEvents);
        else if (subscriber.isReplaced) update(session, subscriber, round);
        else update(session, subscriber, round, ownEvents, online.has(session.user) ? entryOf(views, clients.of(session), newViews) : undefined);
      } catch (error) {
        errors.push(error);
        if (subscriber) hold(session, subscriber);
      }
    }

    if (!errors.length) return;
    this.#retry = setTimeout(() => room.signal.aborted || runner.watch(() => this.#show(snapshot, [])), RETRY_MS).unref();
    throw errors[0];
  }
}

/**
 * Tells a page that its view failed, and keeps its newest replies for the retry. Closing the session would run the user's `leave`, which no
 * later bug fix could undo.
 * @param {Session} session @param {Subscriber} subscriber
 */
function hold(session, subscriber) {
  const replies = subscriber.owed?.replies;
  replies?.splice(0, replies.length - WINDOW);
  try {
    if (!subscriber.viewFailed) session.send(JSON.stringify({ viewFailed: true }));
    subscriber.viewFailed = true;
  } catch { /* the send buffer is full, so the retry tells the page */ }
}

/**
 * Sends a page its pending replies, its view's changes and its events, and remembers the new view. A throw loses nothing.
 * @param {Session} session @param {Subscriber} subscriber @param {Round} round
 * @param {string} [events] as JSON @param {Views} [views] undefined for a user who has not joined
 */
function update(session, subscriber, round, events, views) {
  const { snapshot, isDeleted, sender } = round, { owed, viewFailed, stream } = subscriber;
  const next = views && (stream ? nextFrame(session, subscriber, stream, round, views, Boolean(events)) : nextPatches(session, subscriber, snapshot, views));
  const replies = owed?.replies ?? [], fitting = countFitting(replies), hasMore = fitting < replies.length;
  const change = next?.update ?? NO_UPDATE, { view, patches, realtime } = change;
  const isPersonal = Boolean(owed ?? realtime) || viewFailed;
  if (isPersonal || isDeleted) {
    session.send(encodeMessage({
      sync: owed?.sync, version: owed?.version, latest: owed?.latest, life: owed?.life, replaced: owed?.replaced,
      replies: hasMore ? replies.slice(0, fitting) : owed?.replies,
      view, realtime, patches, events,
      deleted: isDeleted && !hasMore ? true : undefined,
      viewFailed: viewFailed ? false : undefined,
    }));
  } else {
    sender.send(session, change, events);
  }

  subscriber.owed = hasMore ? { replies: replies.slice(fitting) } : undefined;
  subscriber.viewFailed = false;
  if (next) {
    subscriber.view = next.view;
    subscriber.snapshot = snapshot;
    if (realtime) stream?.start(next.view);
  }
  if (hasMore) update(session, subscriber, round);
}

/** @param {Session} session @param {Subscriber} subscriber @param {Snapshot} snapshot @param {Views} views */
const nextPatches = (session, subscriber, snapshot, views) => isSame(snapshot, subscriber.snapshot) ? undefined : views.next(session, subscriber.view);

/**
 * Sends a stream its frame, or returns the fields that start it.
 * @param {Session} session @param {Subscriber} subscriber @param {FrameStream} stream @param {Round} round @param {Views} views @param {boolean} hasEvents
 */
function nextFrame(session, subscriber, stream, { snapshot, isTick, isDeleted }, views, hasEvents) {
  const isCurrent = isSame(snapshot, subscriber.snapshot);
  // A reply, a deletion, and an event between two ticks must find their effect in the view.
  const mustArrive = Boolean(subscriber.owed) || isDeleted || hasEvents && !isTick;
  const isNeeded = mustArrive && !(isCurrent && subscriber.isDelivered), isRegular = isTick && session.connected && stream.isReady;
  if (stream.hasStarted && !isNeeded && !isRegular) return undefined;

  const view = isCurrent ? subscriber.view : views.viewOf(session, subscriber.view);
  if (stream.hasStarted) stream.send(session, view, isNeeded);
  subscriber.isDelivered = isNeeded || isCurrent && subscriber.isDelivered;
  return { view, update: stream.hasStarted ? NO_UPDATE : stream.describe(view) };
}

/** @param {Reply[]} replies */
function countFitting(replies) {
  if (replies.length <= FEW_REPLIES) return replies.length;
  let size = 0;
  const excess = replies.findIndex((reply) => (size += Buffer.byteLength(JSON.stringify(reply))) > MAX_REPLIES);
  return excess < 0 ? replies.length : excess;
}

/** @param {Snapshot} a @param {Snapshot | undefined} b */
const isSame = (a, b) => a.state === b?.state && a.online === b.online && a.alarmAt === b.alarmAt && a.admitted === b.admitted;
