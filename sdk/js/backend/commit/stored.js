import { checkMessage } from "../checks.js";
import { KeyedRequests } from "../requests/keyed.js";
import { Outbox } from "../posts/outbox.js";
import { nameOf } from "../room/name.js";
import { RoomWriter } from "./room-writer.js";
import { SenderList } from "../posts/senders.js";
import { Rope, sameBytes } from "../store/rope.js";
import { CAUSES } from "../room/stalls.js";
import { FencedError } from "../store/store.js";
/** @import { Session } from "../api.js" */
/** @import { Data } from "../checks.js" */
/** @import { StoreMonitor } from "./monitor.js" */
/** @import { Alarm } from "../store/record.js" */
/** @import { Reply } from "../requests/reply.js" */
/** @import { RoomState } from "../room/room.js" */
/** @import { Router } from "../router.js" */
/** @import { SessionState } from "../sessions/session.js" */
/** @import { NewState as State } from "../store/store.js" */

/**
 * A copy of a stored room between two handlers. If a later handler throws, the room goes back to here.
 * @typedef {{ state: State, change: number }} Checkpoint `change` is the last change that `state` includes
 */
/** @typedef {Checkpoint & { writes: boolean }} Commit one attempt to store a checkpoint. `writes` is false if the store needs no change */

const MAX_ENDED_CLIENTS = 4096, MAX_FAILED_MESSAGES = 64;
/**
 * The largest lead of the store's epoch that the backend closes by releasing the room. A cluster that replaces another within a
 * minute shares its generation, and is behind by the few log entries of that minute.
 */
const MAX_EPOCH_GAP = 1n << 16n;

/** @param {Alarm} [a] @param {Alarm} [b] */
export const sameAlarm = (a, b) => a?.time === b?.time && a?.retries === b?.retries;
/** @param {State["content"]} a @param {State["content"]} b */
const sameContent = (a, b) => Boolean(a && b && sameBytes(a, b));
/** @param {State} a @param {State} b */
function sameRoom(a, b) {
  const sameIdentity = (a.name ?? "") === (b.name ?? "") && (a.kind ?? "") === (b.kind ?? "");
  const sameSections = sameAlarm(a.alarm, b.alarm) && a.outbox === b.outbox && a.senders === b.senders;
  return sameIdentity && sameSections && sameContent(a.content, b.content) && a.connected?.join() === b.connected?.join();
}

/**
 * The part of a room that exists only with the option `store`. It numbers the room's changes and copies them into checkpoints, which
 * a Committer writes. Its async methods must run in tasks of the room.
 */
export class StoredRoom {
  /** The numbers of the last change, and of the last one that is committed. */
  changes = 0;
  saved = 0;
  /** What the store has. @type {State} */
  committed = {};
  /** Whether a handler that throws must not undo the changes so far. */
  checkpointDue = false;
  /** Whether a handler threw or the room was fenced. The content must then never be saved again. */
  abandoned = false;
  /** Whether the room's next backend will not fail in the same way: the failure was a request's, or `save` has succeeded here. */
  skipsBackoff = false;
  /** Whether the room's last commit has begun, so that no later change is stored. */
  closed = false;
  keyed = new KeyedRequests();
  outbox = new Outbox();
  senders = new SenderList();

  #room;
  #router;
  /** The newest checkpoint, which lacks the keys. @type {Checkpoint} */
  #latest = { state: {}, change: 0 };
  /** The checkpoint of the last commit that has started, with its keys. @type {Checkpoint} */
  #started = this.#latest;
  /** Whether `#latest` records the failure of a handler. */
  #amended = false;
  /** The last change that needs a write even if the content is the same, and the last one to the keys. */
  #requiredAt = 0;
  #keysAt = 0;
  /** The last handled message of each client, oldest first. @type {Map<string, number>} */
  #handled = new Map();
  #restored = 0;
  /** The condition of `room.storeWhen`, until it has held once. @type {(() => boolean) | undefined} */
  #storeWhen;
  /** The same condition, in a room that cannot be deferred because it may have been deleted. @type {(() => boolean) | undefined} */
  #reviveWhen;
  /** @type {((session: Session, data: Buffer) => boolean) | undefined} */
  #skipCommitWhen;

  /** @param {RoomState} room @param {Router} router @param {StoreMonitor} bucket */
  constructor(room, router, bucket) {
    this.#room = room;
    this.#router = router;
    this.writer = new RoomWriter(bucket, room.api.id, room.epoch);
  }

  /** Reads the room from the store, and returns a copy of its content. @param {boolean} clientsWait */
  async open(clientsWait) {
    const room = this.#room, opening = clientsWait ? this.writer.openWithRetries(room.lifetime.signal) : this.writer.open();
    const state = await this.#router.stalls.during(room, CAUSES.open, opening);
    this.committed = state;
    this.#started = { state, change: 0 };
    this.#latest = this.#started;
    this.keyed = new KeyedRequests(state.requests);
    this.outbox = new Outbox(state.outbox);
    this.senders = new SenderList(state.senders);
    this.#handled = new Map(state.handled?.map(({ client, seq }) => [client, seq]));
    this.#restored = this.#handled.size;
    room.naming.take(nameOf(room.api.id, state.name) || nameOf(room.api.id, state.outbox?.name));
    room.alarm.current = state.alarm;
    room.reminder.stored(state.alarm?.time);
    room.unsavable.start();
    this.changed();
    if (state.content) return Buffer.from(state.content);
    this.keyed.forgetOld(); // only a prompt retry is meant for a deleted room, and not for its successor
    this.#keysAt = this.changes;
  }

  /** @type {ReadonlyMap<string, number>} */
  get lastHandled() {
    return this.#handled;
  }

  get uncommitted() {
    return this.changes > this.saved;
  }

  /** Whether `room.storeWhen` is keeping the room out of the store. */
  get isDeferred() {
    return Boolean(this.#storeWhen);
  }

  /** Whether a new room fails the condition of `room.storeWhen`, although it is not deferred. */
  get isUnwanted() {
    return this.#room.expiry.isNew && Boolean(this.#reviveWhen) && !this.#reviveWhen?.();
  }

  /** @param {() => boolean} condition */
  storeWhen(condition) {
    if (this.#room.phase !== "loading") throw new Error("storeWhen: the room is already running; call it in load");
    if (!this.committed.content && !this.writer.mayBeDeleted) this.#storeWhen = condition;
    else this.#reviveWhen = condition;
    return this.isDeferred;
  }

  /** @param {(session: Session, data: Buffer) => boolean} condition */
  skipCommitWhen(condition) {
    this.#skipCommitWhen = condition;
  }

  get hasUnsavedPosts() {
    return this.outbox.lastCounter > (this.committed.outbox?.lastCounter ?? 0);
  }

  /** Whether the store's alarm is known for good: earlier backends are fenced, and the room's last commit has succeeded. */
  get settled() {
    return this.writer.opened && !this.abandoned;
  }

  /** Whether the store lacks a part of the newest checkpoint. */
  get checkpointUnsaved() {
    return this.#amended || this.#latest.change > this.saved;
  }

  /** Reports whether an error of `open` means that a few more assignments give the room a high enough epoch. @param {unknown} error */
  needsHigherEpoch(error) {
    return error instanceof FencedError && error.storedEpoch !== undefined && error.storedEpoch - this.#room.epoch <= MAX_EPOCH_GAP;
  }

  /** Records that a handler is about to run, or that the room differs from its last checkpoint in another way. */
  changed() {
    this.changes++;
    this.#room.commits?.advance();
  }

  /** Makes the next commit write even the same content. */
  requireWrite() {
    this.changed();
    this.#requiredAt = this.changes;
  }

  /** Drops the changes since the last checkpoint. */
  abandon() {
    if (this.abandoned) return;
    this.abandoned = true;
    this.changes++;
    if (this.#keysAt > this.#latest.change) this.#latest = this.#started; // `keyed` has keys that the checkpoint's content lacks
  }

  /**
   * Records a message for the next commit, and reports whether its handler should run.
   * @param {SessionState} session @param {Buffer} data @param {number} [seq]
   */
  recordMessage(session, data, seq) {
    if (seq && seq <= (this.#handled.get(session.key) ?? 0)) return false;
    const needsCommit = !this.#skipsCommit(session, data);
    if (!seq) {
      if (needsCommit) this.changed();
      return true;
    }
    this.#handled.delete(session.key);
    this.#handled.set(session.key, seq);
    if (needsCommit) this.requireWrite();
    const failed = this.hasFailed(session, seq);
    this.checkpointDue ||= failed; // otherwise further exceptions could push the message out of the list, and repeat forever
    return !failed;
  }

  /** @param {SessionState} session */
  forgetHandled(session) {
    this.#handled.delete(session.key);
  }

  /** An exception has no handler to fail, so it counts as false. @param {SessionState} session @param {Buffer} data */
  #skipsCommit(session, data) {
    try {
      return Boolean(this.#skipCommitWhen?.(session.api, data));
    } catch {
      return false;
    }
  }

  /** Reports whether a message has made its handler throw on an earlier backend. @param {{ key: string }} session @param {number} seq */
  hasFailed(session, seq) {
    return Boolean(this.#latest.state.failed?.some((message) => message.seq === seq && message.client === session.key));
  }

  /** Records a keyed request for the next commit. @param {Buffer} identity @param {Reply} reply */
  addKeyed(identity, reply) {
    this.keyed.add(identity, reply);
    this.requireWrite();
    this.#keysAt = this.changes;
    this.checkpointDue = true;
  }

  /** Makes the next backend skip a message when it repeats the uncommitted messages. @param {{ key: string }} session @param {number} seq */
  recordFailure(session, seq) {
    const others = this.#latest.state.failed?.filter((message) => message.seq !== seq || message.client !== session.key) ?? [];
    this.amend({ failed: [...others, { client: session.key, seq }].slice(-MAX_FAILED_MESSAGES) });
  }

  /** Changes the outbox that an abandoned room leaves to its next backend. @param {(outbox: Outbox) => void} change */
  amendOutbox(change) {
    const outbox = new Outbox(this.#latest.state.outbox);
    change(outbox);
    this.amend({ outbox: outbox.snapshot(this.#room.name) });
  }

  /** Returns what a checkpoint or a tombstone has of the room's posts. */
  postSections() {
    return { outbox: this.outbox.snapshot(this.#room.name), senders: this.senders.snapshot() };
  }

  /** Changes the state that an abandoned room leaves to its next backend. @param {State} part */
  amend(part) {
    this.#latest = { ...this.#latest, state: { ...this.#latest.state, ...part } };
    this.#amended = true;
    this.requireWrite();
  }

  /** Calls `save`, unless the last checkpoint is current. */
  async takeCheckpoint() {
    const room = this.#room;
    this.checkpointDue = false;
    if (this.#latest.change === this.changes) return;
    const content = await this.#content(), { failed } = this.#latest.state;
    if (this.abandoned) return;
    const state = {
      content, failed, name: room.name, kind: room.kind.name, alarm: room.alarm.current, handled: this.#handledMessages(),
      connected: room.rejoins.connected(), ...this.postSections(),
    };
    this.#latest = { state, change: this.changes };
  }

  /** Takes a checkpoint ahead of a handler, and returns it. It returns undefined if that fails, and the next commit reports why. */
  async tryCheckpoint() {
    this.checkpointDue = false;
    if (await this.#room.awaitLease() !== "active" || this.abandoned) return;
    return this.takeCheckpoint().then(() => this.#latest.state, () => undefined);
  }

  /** Compares the room with a result of `tryCheckpoint`. It returns false if it cannot tell. @param {State | undefined} before */
  async isUnchangedSince(before) {
    if (!before || this.#room.deletion) return false;
    const content = await this.#content().catch(() => undefined), hasPosted = this.outbox.lastCounter > (before.outbox?.lastCounter ?? 0);
    return sameContent(content, before.content) && sameAlarm(this.#room.alarm.current, before.alarm) && !hasPosted;
  }

  /** Returns the commit of the newest checkpoint. @param {boolean} afterFailure the store may have any earlier one @returns {Commit} */
  nextCommit(afterFailure) {
    const { change } = this.#latest, hasNewKeys = this.#keysAt > this.#started.change && this.#keysAt <= change;
    const state = { ...this.#latest.state, requests: hasNewKeys ? this.keyed.encode() : this.#started.state.requests };
    this.#started = { state, change };
    if (state.alarm || state.outbox || this.#storeWhen?.()) this.#storeWhen = undefined;
    if (this.isDeferred) return { state, change, writes: false };
    if (!this.committed.content) return { state, change, writes: !this.#room.expiry.unproven }; // a stranger cannot add a room to the store
    return { state, change, writes: afterFailure || this.#requiredAt > this.saved || !sameRoom(state, this.committed) };
  }

  /** Call it when a commit has succeeded. @param {Commit} commit */
  recordCommit({ state, change, writes }) {
    if (writes) this.committed = state;
    else this.skipsBackoff = true;
    this.saved = change;
    this.#room.reminder.stored(this.committed.alarm?.time);
    this.#room.alarm.schedule(); // an alarm that is due may have waited for this commit
    this.#room.posts.advance();
  }

  /** Returns the result of the `save` handler, in a form that the room cannot change. */
  async #content() {
    const room = this.#room;
    if (room.trace.on) await room.trace.begin("save");
    try {
      const saved = /** @type {Data | Rope} */ (await room.failures.call("save", () => this.#room.handlers.save?.(room.api)));
      if (saved instanceof Rope) return room.unsavable.checkContent(saved);
      return room.unsavable.checkContent(Buffer.from(typeof saved === "string" ? saved : checkMessage(saved, Infinity, "the result of save")));
    } catch (error) {
      room.unsavable.saveFailed();
      await room.failures.report("save", error);
      throw error;
    } finally {
      room.trace.end();
    }
  }

  /** Drops the oldest clients without a session if there are too many. Restored clients may still be reconnecting, so they all fit. */
  #handledMessages() {
    const sessions = this.#room.sessions.byKey, limit = Math.max(this.#restored, MAX_ENDED_CLIENTS + sessions.size);
    for (const client of this.#handled.keys()) if (this.#handled.size > limit && !sessions.has(client)) this.#handled.delete(client);
    return [...this.#handled].map(([client, seq]) => ({ client, seq }));
  }
}
