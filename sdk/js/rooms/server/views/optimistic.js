/** @import { Session } from "@trunkline/backend" */
/** @import { Change } from "./publisher.js" */
/** @import { Snapshot } from "../host/run.js" */

/**
 * Decides which parts of an optimistic room's changes clients get ahead of the commit: views, events, and a sync that carries no reply.
 * Its methods return the parts to send now, in order. The backend SDK bounds the lead, by pausing a room whose commit is overdue.
 */
export class OptimisticUpdates {
  /**
   * The changes that wait until the store has the room's incarnation, creation and migration, or undefined from then on. A client could
   * not recover from losing any of them.
   * @type {Set<Change> | undefined}
   */
  #held;
  /** The changes whose replies wait for their commit. @type {WeakSet<Change>} */
  #unanswered = new WeakSet();
  /** Each session's newest such change, which a later sync must not overtake. @type {WeakMap<Session, Change>} */
  #lastUnanswered = new WeakMap();
  #shown;

  /** @param {Snapshot} loaded @param {boolean} wasStored whether the store has all three already */
  constructor(loaded, wasStored) {
    this.#held = wasStored ? undefined : new Set();
    this.#shown = loaded;
  }

  get isHolding() {
    return Boolean(this.#held);
  }

  /** Takes a change whose function has just ended. @param {Change} change @returns {Change[]} */
  add(change) {
    if (!this.#held) return [this.#preview(change)];
    this.#held.add(change);
    return [];
  }

  /** Takes a change that is now committed. @param {Change} change @returns {Change[]} */
  commit(change) {
    const held = this.#held;
    if (!held) return [this.#answer(change)];

    held.delete(change);
    this.#shown = change.snapshot;
    if (change.snapshot.phase === "missing") return [change];
    this.#held = undefined;
    return [change, ...[...held].map((later) => this.#preview(later))];
  }

  /** Discards a change that will not be committed. @param {Change} change */
  discard(change) {
    this.#held?.delete(change);
  }

  /** @param {Change} change @returns {Change} */
  #preview(change) {
    const { snapshot, events, session, replies } = change;
    this.#shown = snapshot;
    if (!session || !replies?.length && !this.#lastUnanswered.has(session)) return { ...change };

    this.#unanswered.add(change);
    this.#lastUnanswered.set(session, change);
    return { snapshot, events };
  }

  /** Returns what `#preview` left out, with the newest snapshot so that no view goes back. @param {Change} change @returns {Change} */
  #answer(change) {
    const { session, sync, stream, replaced, replies } = change, snapshot = this.#shown;
    if (!session || !this.#unanswered.has(change)) return { snapshot };
    if (this.#lastUnanswered.get(session) === change) this.#lastUnanswered.delete(session);
    return { snapshot, session, sync, stream, replaced, replies };
  }
}
