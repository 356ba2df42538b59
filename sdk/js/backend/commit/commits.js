import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import { ROOM_STORE } from "../tunnel/bodies.js";
import { Queue } from "../collections/queue.js";
import { CommitSchedule, SAVE_INTERVAL_MS } from "./schedule.js";
import { CAUSES } from "../room/stalls.js";
import { sameAlarm } from "./stored.js";
import { nthPause } from "../pacing/backoff.js";
import { alongside } from "../store/store.js";
/** @import { RoomState, Task } from "../room/room.js" */
/** @import { Router } from "../router.js" */
/** @import { SessionState } from "../sessions/session.js" */
/** @import { Cause } from "../room/stalls.js" */
/** @import { NewState as State } from "../store/store.js" */
/** @import { Commit, StoredRoom } from "./stored.js" */

/** How many commits in a row a healthy bucket may reject before the room asks for another backend, unless others share the fault. */
const MAX_REJECTIONS = 4;
/** After another room's retried commit has succeeded, a room with rejected commits waits this long before it asks for another backend. */
const SHARED_FAULT_MS = 10_000;
/** How many commits in a row may fail without a fault of the bucket before the room is reloaded. */
const MAX_INVALID_SAVES = 5;
/** The longest time that a due commit waits behind the room's queued tasks, so that it covers their changes too. */
const MAX_COMMIT_DELAY_MS = 100;
/** The longest backoff of a room that fails before it commits. It is below the node's timeout for a move. */
const MAX_RELEASE_DELAY_MS = 8000;
const TIMER_MARGIN_MS = 10, MAX_TIMER_MS = 2 ** 31 - 1;

const ignore = () => {};

/**
 * Writes a stored room's checkpoints in the background, one at a time. Its async methods block the room, and must run in its tasks.
 * sdk/internal/commit/commits.go is its twin.
 */
export class Committer {
  #room;
  #stored;
  #router;
  #schedule;
  /** The commit in flight. @type {Promise<void> | undefined} */
  #flight;
  /** The acknowledgements and responses that must not leave before a change is committed. @type {Queue<{ change: number, finish: (saved: boolean) => void }>} */
  #waiters = new Queue();
  /** The start of the next commit, while it waits in the room's inbox. @type {{ task: Task, since: number } | undefined} */
  #queued;
  /** @type {{ handle: NodeJS.Timeout, due: number } | undefined} */
  #timer;
  #rejections = 0;
  /** The time of the first rejection since the last successful commit. @type {number | undefined} */
  #rejectedSince;
  #invalidSaves = 0;
  /** Whether the room is abandoned, and has had its last commit. */
  #finished = false;

  /** @param {RoomState} room @param {StoredRoom} stored @param {Router} router */
  constructor(room, stored, router) {
    this.#room = room;
    this.#stored = stored;
    this.#router = router;
    this.#schedule = new CommitSchedule(router.limits);
  }

  /**
   * Calls `finish` with true when the room's changes so far are committed, which may be at once, or with false when they never will be.
   * @param {(saved: boolean) => void} finish
   */
  after(finish) {
    if (this.#stored.uncommitted) this.#waiters.push({ change: this.#stored.changes, finish });
    else finish(true);
  }

  /** Makes the next commit urgent and schedules it, so that it is queued as soon as none is in flight. */
  hurry() {
    this.#schedule.urgent = true;
    this.advance();
  }

  /** Counts a change, and commits it within SAVE_INTERVAL_MS despite `saveEvery`. */
  requireSoon() {
    this.#schedule.isRequiredSoon = true;
    this.#stored.changed();
  }

  get isHurried() {
    return this.#schedule.urgent;
  }

  /**
   * Adds a reliable message, whose acknowledgement waits for a commit, to its client's unsaved bytes, and schedules that commit.
   * @param {string} client @param {number} size @param {boolean} isExempt whether the message itself needs no commit
   */
  received(client, size, isExempt) {
    this.#schedule.received(client, size, isExempt);
    this.advance();
  }

  /**
   * Schedules the next commit without regard to `saveEvery` if a client that waits for its acknowledgement has unsaved messages.
   * @param {string} client
   */
  expectAck(client) {
    this.#schedule.expectAck(client);
    this.advance();
  }

  /**
   * Adds how late a tick has started to the schedule's average. The commits of a room with late ticks are spaced further apart.
   * @param {number} late
   */
  ticked(late) {
    this.#schedule.ticked(late);
  }

  /** Schedules the next commit at the end of a session, as an urgent one if the client has unsaved messages. @param {string} client */
  left(client) {
    this.#schedule.left(client);
    this.advance();
  }

  /**
   * Schedules the next commit: one that is due is queued behind the room's waiting tasks, so that it covers their changes too, and a later
   * one gets a timer. It does nothing while a commit is queued or in flight, and clears the schedule if nothing is uncommitted.
   */
  advance() {
    if (!this.#stored.uncommitted) return this.#schedule.clear();
    if (this.#queued || !this.#mayStart) return;

    const now = performance.now(), due = this.#schedule.due(now);
    if (due === this.#timer?.due) return;
    this.#stopTimer();
    if (due <= now) {
      this.#queued = { task: () => this.#startQueued(), since: now };
      return this.#room.enqueue(this.#queued.task);
    }

    const handle = setTimeout(() => {
      this.#timer = undefined;
      this.advance();
    }, due - now).unref();
    this.#timer = { handle, due };
  }

  /** Whether the room is running, and its commits have hung or failed for longer than the option `pauseAfter`. */
  get overdue() {
    const { pauseAt, loopPauseAt } = this.#schedule;
    if (pauseAt === Infinity || !this.#running) return false;
    const now = performance.now();
    return now >= pauseAt && (now >= loopPauseAt || !this.#mayPlayOn);
  }

  /** A game loop keeps running for longer than other rooms, but not until its posts would fail. */
  get #mayPlayOn() {
    return [...this.#room.tickers].some((ticker) => ticker.runsAhead) && !this.#stored.outbox.isHalfFull;
  }

  /**
   * Whether the room must call `catchUp` before its next task, because its commits are overdue, or because a queued commit has waited for
   * longer than MAX_COMMIT_DELAY_MS while the room is not paused.
   */
  get behind() {
    return this.overdue || this.#queued !== undefined && performance.now() - this.#queued.since > MAX_COMMIT_DELAY_MS && !this.#room.paused;
  }

  /** Starts a commit that has waited behind too many tasks, or pauses an overdue room until a commit succeeds. */
  async catchUp() {
    if (!this.overdue) return this.#startQueued();
    await this.#stall(CAUSES.overdueCommit, this.#commitWhile(() => this.overdue));
  }

  /**
   * Whether a client has so many uncommitted bytes that the room must call `shortenLead` to commit before the client's next message. It is
   * always false for a room with ticks.
   * @param {SessionState} session @param {number} size
   */
  exceedsLead(session, size) {
    if (this.#room.tickers.size) return false;
    return this.#schedule.exceedsLead(session.key, size, session.api.info?.transport) && this.#stored.uncommitted && this.#running;
  }

  /** Pauses the room until it has committed enough of a client's messages, and has a lease. @param {SessionState} session @param {number} size */
  async shortenLead(session, size) {
    await this.#stall(CAUSES.lead, this.#commitWhile(() => this.exceedsLead(session, size)));
    await nextTurn(); // the acknowledgements must leave before the next reply
    await this.#room.awaitLease();
  }

  /**
   * Waits for the commit in flight, and then commits the room repeatedly, for as long as `isAhead` holds and changes are uncommitted. It
   * passes each failure to `#handleFailure`, and then sleeps until the time of the retry.
   * @param {() => boolean} isAhead
   */
  async #commitWhile(isAhead) {
    await this.#flight?.catch(ignore);
    while (isAhead() && this.#stored.uncommitted) {
      const { retryAt } = this.#schedule;
      if (retryAt !== undefined) await sleep(Math.max(retryAt - performance.now(), 0));
      await this.save().catch((error) => this.#handleFailure(error));
    }
  }

  /**
   * Counts the room as stalled for `cause` until the store's `work` has ended, and returns a promise for that, or undefined without work.
   * @param {Cause} cause @param {Promise<void> | undefined} work
   */
  #stall(cause, work) {
    return work && this.#router.stalls.during(this.#room, cause, work);
  }

  /**
   * Takes a checkpoint of the room as it is now, and begins to commit it in the background. It rejects only if the checkpoint fails. No
   * commit may be in flight.
   */
  async start() {
    await this.#takeCheckpoint();
    this.#launch()?.catch((error) => this.#handleFailure(error));
  }

  /**
   * Waits for the commit in flight, and then makes one attempt to commit the room's remaining changes or its deletion. It rejects if that
   * fails, or if the room is abandoned.
   */
  async save() {
    await this.#stall(CAUSES.save, this.#flight)?.catch(ignore);
    if (this.#stored.abandoned) throw new Error("the room's content may be inconsistent");
    if (!this.#stored.uncommitted) return;
    if (this.#room.deletion) return this.delete();
    await this.#takeCheckpoint();
    await this.#stall(CAUSES.save, this.#launch());
  }

  /** Commits the room, and retries every second after a failure. It resolves once that succeeds, or the room is abandoned or gone. */
  async saveWithRetries() {
    const done = await this.#trySave();
    if (!done) await this.#stall(CAUSES.save, this.#retrySave());
  }

  async #retrySave() {
    for (let done = false; !done;) {
      await sleep(SAVE_INTERVAL_MS);
      done = await this.#trySave();
    }
  }

  /** Tries once to commit the room. Resolves with true if that succeeds or the room must end, and with false if a retry may succeed. */
  async #trySave() {
    const mustEnd = () => this.#stored.abandoned || this.#room.phase === "gone";
    try {
      if (!mustEnd()) await this.save();
      return true;
    } catch (error) {
      this.#handleFailure(error);
      return mustEnd();
    }
  }

  /**
   * Commits a room that is being released, with retries, and marks its stored state as closed. For an abandoned room, it instead tries once
   * to commit the last checkpoint. If that abandoned room has been opened several times without a commit, it then waits with a backoff of
   * up to MAX_RELEASE_DELAY_MS, unless the room is gone or the backend is stopping.
   */
  async saveForRelease() {
    const stored = this.#stored;
    await this.saveWithRetries();
    stored.closed = true;
    await this.saveWithRetries(); // commits only if a timer has changed the alarm or deleted the room meanwhile
    if (!stored.abandoned) return;

    await this.#commitLastCheckpoint();
    const opens = stored.writer.opensSinceCommit;
    const delay = !stored.skipsBackoff && opens > 1 ? nthPause(opens - 1, SAVE_INTERVAL_MS, MAX_RELEASE_DELAY_MS) : 0;
    const mustWait = () => this.#room.phase !== "gone" && !this.#router.stopping;
    for (let waited = 0; waited < delay && mustWait(); waited += SAVE_INTERVAL_MS) await sleep(SAVE_INTERVAL_MS);
  }

  /**
   * Tries once to commit the changes of an evicted room, or its last checkpoint if it is abandoned, and only logs a failure. The commit
   * fails if the next backend has opened the room. In a stopping backend, it also waits for the deletion of the room's obsolete files.
   */
  async saveLast() {
    this.#stored.closed = true;
    this.#stopTimer();
    await this.#flight?.catch(ignore);
    if (this.#stored.abandoned) await this.#commitLastCheckpoint();
    else await this.save().catch((error) => this.#warn("cannot save the last changes of", error));
    if (this.#router.stopping) await this.#stored.writer.cleaner.drain().catch(ignore); // the process may be about to exit
  }

  /**
   * Waits for the commit in flight, replaces the room and its alarm in the store with a tombstone, and then confirms the waiters. The
   * tombstone keeps the unsent posts, the recent senders and the recent keys, and also fences a backend that has yet to make the room's
   * first commit. It makes one try, and rejects if that fails.
   */
  async delete() {
    await this.#flight?.catch(ignore);
    const stored = this.#stored, change = stored.changes;
    stored.senders.forgetOld();
    const kind = stored.outbox.needsSender ? this.#room.posts.senderKind : ""; // the targets of the unsent posts must still learn it
    const state = { ...stored.postSections(), ...kind && { kind } };
    await this.#stall(CAUSES.save, this.#writeTombstone(state))?.catch((error) => this.#fail(error));
    this.#succeed({ state, change, writes: true });
  }

  /** @param {State} state */
  async #writeTombstone(state) {
    const stored = this.#stored, requests = stored.keyed.encodeRecent();
    await this.#pinFor(state);
    await stored.writer.delete({ ...state, requests });
  }

  /**
   * Waits while a deleted room sends its posts, and then tries once to rewrite its tombstone without them. If that fails, it only logs a
   * warning, and the room's reminder makes the cluster load the room again.
   */
  async sendLastPosts() {
    await this.#room.posts.drain();
    if (!this.#stored.uncommitted || this.#room.phase === "gone") return;
    await this.delete().catch((error) => this.#warn("cannot remove the sent posts of the deleted", error));
  }

  get #running() {
    return this.#room.phase === "active" && !this.#stored.abandoned;
  }

  get #mayStart() {
    return !this.#flight && this.#stored.uncommitted && this.#running;
  }

  #stopTimer() {
    clearTimeout(this.#timer?.handle);
    this.#timer = undefined;
  }

  async #startQueued() {
    const queued = this.#queued, now = performance.now();
    if (!queued) return;
    this.#room.dequeue(queued.task);
    this.#room.chargeLastChange();
    try {
      if (this.#mayStart && this.#schedule.due(now) <= now) await this.start();
    } catch (error) {
      this.#handleFailure(error);
    } finally {
      this.#queued = undefined;
      this.advance();
    }
  }

  async #takeCheckpoint() {
    this.#schedule.started(performance.now());
    await this.#stored.takeCheckpoint().catch((error) => this.#fail(error));
  }

  /**
   * Begins to commit the newest checkpoint, with a timer that wakes the room when the commit is overdue, and returns the commit's promise.
   * If the store needs no change, the commit succeeds at once, and the result is undefined.
   */
  #launch() {
    const commit = this.#stored.nextCommit(this.#schedule.retryAt !== undefined);
    if (!commit.writes) {
      this.#succeed(commit);
      return undefined;
    }

    // Wake the room when this commit becomes overdue, so that an idle room pauses too and its clients learn why. Timers may fire early.
    const untilPause = Math.min(Math.max(this.#schedule.pauseAt - performance.now(), 0) + TIMER_MARGIN_MS, MAX_TIMER_MS);
    const pause = setTimeout(() => this.#room.enqueue(ignore), untilPause).unref();
    this.#flight = this.#write(commit).then(() => this.#succeed(commit), (error) => this.#fail(error)).finally(() => {
      clearTimeout(pause);
      this.#flight = undefined;
      this.advance();
    });
    return this.#flight;
  }

  /** @param {Commit} commit */
  async #write({ state }) {
    const { writer } = this.#stored, pinned = this.#pinFor(state);
    await (writer.opened ? pinned : alongside(pinned, writer.seal())); // a new room's seal needs no reminder
    await writer.commit(state);
  }

  /** If a state has a new alarm or unsent posts, waits until the cluster has a reminder that would load the room after a crash. @param {State} state */
  async #pinFor({ alarm, outbox }) {
    const hasNewAlarm = alarm && !sameAlarm(alarm, this.#stored.committed.alarm);
    if (hasNewAlarm || outbox?.posts.length) await this.#room.reminder.pin();
  }

  /** @param {Commit} commit */
  #succeed(commit) {
    this.#schedule.succeeded();
    if (this.#rejectedSince !== undefined && this.#router.store) this.#router.store.retryWorkedAt = performance.now();
    this.#rejectedSince = undefined;
    this.#rejections = 0;
    this.#invalidSaves = 0;
    this.#room.chargeLastChange();
    this.#stored.recordCommit(commit);
    while ((this.#waiters.peek()?.change ?? Infinity) <= commit.change) this.#waiters.shift()?.finish(true);
  }

  /** Schedules the retry of a failed commit, abandons the room if it is fenced, and throws the error. @param {unknown} error */
  #fail(error) {
    this.#schedule.failed(performance.now());
    if (this.#stored.writer.fenced) this.#stored.abandon();
    this.advance();
    throw error;
  }

  /**
   * Logs and counts the error of a commit that no caller waits for. It abandons the room after MAX_INVALID_SAVES failures that are not the
   * bucket's or one oversized save, and releases an abandoned room. If a healthy bucket keeps rejecting only this room, it asks for a move.
   * @param {unknown} error
   */
  #handleFailure(error) {
    const { uplink, id: room, epoch, phase } = this.#room, { store } = this.#router;
    if (phase === "gone") return; // `saveLast` follows

    if (!store?.hasThrown(error)) this.#invalidSaves++;
    const isHopeless = this.#invalidSaves >= MAX_INVALID_SAVES || this.#room.unsavable.isTooLarge; // each retry would serialize it all again
    if (isHopeless) { // the room is about to pause, and no handler could then repair its content
      this.#room.trace.reportFailure("save");
      this.#stored.abandon();
      this.#room.unsavable.gaveUp();
    }

    this.#warn(this.#stored.abandoned ? "releasing" : "retrying to save", error);
    if (this.#stored.abandoned) return this.#room.release();

    this.#rejections = store?.hasThrown(error) && !store.health ? this.#rejections + 1 : 0;
    if (!store?.hasThrown(error)) return;
    this.#rejectedSince ??= performance.now();

    // The fault counts as shared if another room's retry has just succeeded. This room then stays, because a move would only rewind it.
    const isShared = store.retryWorkedAt > Math.max(this.#rejectedSince, performance.now() - SHARED_FAULT_MS);
    // The store's health checks miss this failure, so ask the node to move only this room, if another backend can try it.
    if (this.#rejections >= MAX_REJECTIONS && !isShared) uplink.send({ type: ROOM_STORE, room, epoch });
  }

  /** Tries once to commit the last checkpoint of an abandoned room, and then fails all remaining waiters. */
  async #commitLastCheckpoint() {
    await this.#flight?.catch(ignore); // the checkpoint includes that commit's changes
    if (!this.#finished && !this.#stored.writer.fenced && this.#stored.checkpointUnsaved) {
      await this.#launch()?.catch((error) => this.#warn("cannot save the state before a failed handler of", error));
    }
    this.#finished = true;
    while (this.#waiters.length) this.#waiters.shift()?.finish(false);
  }

  /** @param {string} action @param {unknown} error */
  #warn(action, error) {
    const { store, rejectedCommits, log } = this.#router;
    const isRetry = store?.hasThrown(error) && !this.#stored.abandoned && this.#room.phase !== "gone";
    const line = `trunkline: ${action} room ${this.#room.label}: ${error}`;
    if (isRetry) rejectedCommits.write((skipped) => log.warn(skipped ? `${line} (and ${skipped} similar warnings)` : line));
    else log.warn(line);
  }
}
