// One search of a client. It joins the room that the matchmaker offers, and keeps asking until an offer is final. Each question carries
// all that the matchmaker needs and renews the reservation, so a search survives the matchmaker's crash, and a vanished client's expires.

import { CallError, Refusal } from "../shared/errors.js";
/** @import { Offer, Progress } from "../shared/matching.js" */
/** @import { LinkPool } from "./pool.js" */

/**
 * A room that the search is joining or has joined.
 * @typedef {object} Visit
 * @property {any} room its handle
 * @property {boolean} wasOpen whether the game had joined the room before the search, which must then leave the handle open
 * @property {number} since when its admission timeout started
 * @property {boolean} isSeated
 * @property {boolean} isFinal
 * @property {boolean} fillsRoom
 * @property {boolean} hasAwaitedStore
 * @property {boolean} needsRenewal whether the matchmaker expects further questions
 * @property {() => void} stop removes the visit's listener
 */

/** It outlasts a database failover, which takes up to 45 s. */
const DEADLINE_MS = 60_000;
const POLL_MS = 400;
/** A room that has not admitted the player by then is skipped. The time doubles with each such room, in case every `join` is slow. */
const ADMISSION_MS = 5000;
/** A late join still runs, and one that fills the room usually starts the game. So this outlasts the default `functionTimeout`. */
const LAST_SEAT_MS = 20_000;
/** The limit for a room that is loading or committing. It outlasts a database switchover, for which any other room would wait too. */
const STORE_ADMISSION_MS = 10_000;
const STORE_WAITS = ["loading", "slow-store"];
/** A player who has a seat keeps it if the matchmaker is unresponsive for this long. */
const SILENCE_MS = 3000;
/** The refusals of a room that the matchmaker has offered by mistake. */
const TAKEN = ["full", "closed", "deleted", "not-found"];
const MAX_ATTEMPTS = 20;
/** How many rooms may turn a player away for other reasons, such as a ban or an exception in `join`, before the search fails. */
const MAX_REFUSALS = 3;

/** @param {string} message */
const timeoutError = (message) => Object.assign(new Error(message), { name: "TimeoutError" });

export class Search {
  hasEnded = false;
  #acquire;
  #join;
  #request;
  /** @type {ReturnType<LinkPool["acquire"]> | undefined} */
  #matchmaker;
  /** @type {Visit | undefined} */
  #visit;
  /** The rooms that the search will not try again. @type {string[]} */
  #skipped = [];
  /** The rooms that were taken once. They get a second chance, because the player who took the seat may have cancelled. @type {string[]} */
  #taken = [];
  /** Such a room, until the matchmaker has been told of it. @type {string | undefined} */
  #retry;
  #attempts = 0;
  #refusals = 0;
  #admissionMs = ADMISSION_MS;
  /** Counts the outcomes of visits. An offer that was requested before the last one is outdated. */
  #outcomes = 0;
  #isAsking = false;
  #askedAt = Date.now();
  #answeredAt = 0;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #deadline;
  /** @type {ReturnType<typeof setInterval> | undefined} */
  #poll;
  /** @type {{ resolve(room: unknown): void, reject(error: unknown): void } | undefined} */
  #settle;
  #result = new Promise((resolve, reject) => this.#settle = { resolve, reject });

  /**
   * @param {() => ReturnType<LinkPool["acquire"]>} acquire connects to the matchmaker @param {(id: string) => any} join
   * @param {{ call: "find" | "invite", party: string[], patience: number }} request
   */
  constructor(acquire, join, request) {
    this.#acquire = acquire;
    this.#join = join;
    this.#request = request;
    this.#result.catch(() => {}); // a cancellation may precede `run`
  }

  /** Resolves with the handle of the room in which the search ends. */
  run() {
    if (this.hasEnded) return this.#result;
    this.#deadline = setTimeout(() => this.#timeOut(), DEADLINE_MS);
    this.#poll = setInterval(() => this.#onPoll(), POLL_MS);
    void this.#ask();
    return this.#result;
  }

  /** Leaves the matchmaker and any room, and rejects the result. @param {unknown} error */
  cancel(error) {
    if (this.hasEnded) return;
    this.#leave();
    this.#end();
    this.#settle?.reject(error);
  }

  #succeed() {
    this.#visit?.stop();
    this.#end();
    this.#settle?.resolve(this.#visit?.room);
  }

  #end() {
    this.hasEnded = true;
    clearTimeout(this.#deadline);
    clearInterval(this.#poll);
    this.#matchmaker?.release();
  }

  #timeOut() {
    if (this.#visit?.isSeated) return this.#succeed();
    const hint = this.#request.party.length > 1 ? "; every member of a party must search, with the same key and list" : "";
    this.cancel(timeoutError(`found no room within ${DEADLINE_MS / 1000} s${hint}`));
  }

  #onPoll() {
    const visit = this.#visit, now = Date.now();
    if (visit?.isSeated && now - this.#answeredAt > SILENCE_MS) return this.#succeed();
    if (visit?.fillsRoom && visit.room.waiting === "slow-store") visit.since = now; // its join may have started the game, and awaits a commit
    if (visit && !visit.isSeated && now - visit.since >= this.#admissionLimitOf(visit)) {
      this.#admissionMs *= 2;
      return this.#onRefusal(timeoutError("the offered room did not respond"));
    }
    void this.#ask();
  }

  /** @param {Visit} visit */
  #admissionLimitOf({ fillsRoom, hasAwaitedStore }) {
    if (fillsRoom) return LAST_SEAT_MS;
    return hasAwaitedStore ? Math.max(this.#admissionMs, STORE_ADMISSION_MS) : this.#admissionMs;
  }

  async #ask() {
    if (this.#isAsking || this.hasEnded || this.#visit?.needsRenewal === false) return;
    const { call } = this.#request;
    this.#matchmaker ??= this.#acquire();
    const { link } = this.#matchmaker;

    this.#isAsking = true;
    let offer, outcomes;
    try {
      await link.joined; // so that even the first interval shows how slow the matchmaker is
      if (this.hasEnded) return;
      outcomes = this.#outcomes;
      offer = await link.call(call, call === "find" ? this.#nextQuestion() : undefined);
    } catch (error) {
      return this.#onMatchmakerError(error);
    } finally {
      this.#isAsking = false;
    }

    this.#answeredAt = Date.now();
    if (outcomes !== this.#outcomes) void this.#ask();
    else if (!this.hasEnded) this.#follow(/** @type {Offer} */ (offer));
  }

  #nextQuestion() {
    const { party, patience } = this.#request, retry = this.#retry, now = Date.now();
    /** @type {Progress} */
    const progress = { party, patience, interval: now - this.#askedAt, room: this.#visit?.room.id, isSeated: this.#visit?.isSeated, retry };
    this.#askedAt = now;
    return [...this.#skipped, ...retry ? [retry] : [], progress];
  }

  /** Unless the search fails, the next poll asks again. @param {unknown} error */
  #onMatchmakerError(error) {
    const held = this.#matchmaker, code = error instanceof Refusal && error.code;
    if (this.hasEnded || !held) return;
    const closedBy = held.link.snapshot.error;
    if (closedBy instanceof Refusal && closedBy.code === "deleted") { // an idle matchmaker deletes itself, even while a client connects
      held.release();
      this.#matchmaker = undefined;
      return;
    }
    const isTransient = code === "rate-limited" || error instanceof CallError && error.outcome === "unknown";
    if (!isTransient) this.cancel(error);
  }

  /** @param {Offer} offer */
  #follow(offer) {
    const { room: id, isFinal = false, fillsRoom = false } = typeof offer === "string" ? { room: offer, isFinal: true, fillsRoom: true } : offer;
    this.#retry = undefined;
    if (id !== this.#visit?.room.id) {
      this.#leave();
      if (id) this.#enter(id);
    }
    if (!this.#visit) return;
    this.#visit.isFinal = isFinal;
    this.#visit.fillsRoom = fillsRoom;
    this.#visit.needsRenewal = typeof offer !== "string";
    if (isFinal && this.#visit.isSeated) this.#succeed();
  }

  /** @param {string} id */
  #enter(id) {
    const room = this.#join(id);
    const stop = room.subscribe(() => {
      visit.hasAwaitedStore ||= STORE_WAITS.includes(room.waiting);
      if (room.status === "closed") this.#onClose(room.error);
      else if (/^(join|view)-failed$/.test(room.waiting)) this.#onRefusal(new Error(`${room.waiting}; see the backend's log`));
    });

    /** @type {Visit} */
    const visit = {
      room, wasOpen: room.status !== "connecting", since: Date.now(),
      isSeated: false, isFinal: false, fillsRoom: false, hasAwaitedStore: false, needsRenewal: true, stop,
    };
    this.#visit = visit;
    const isCurrent = () => this.#visit === visit && !this.hasEnded;
    room.joined.then(() => isCurrent() && this.#onSeated(visit), (/** @type {Error} */ error) => isCurrent() && this.#onRefusal(error));
  }

  /** @param {Visit} visit */
  #onSeated(visit) {
    visit.isSeated = true;
    this.#outcomes++;
    if (visit.isFinal) this.#succeed();
    else void this.#ask();
  }

  /** @param {Error | undefined} error is missing if the game has closed the room */
  #onClose(error) {
    if (error) this.#onRefusal(error);
    else this.cancel(new Error("the room is closed"));
  }

  /** @param {Error} error */
  #onRefusal(error) {
    const id = this.#visit?.room.id, isTaken = error instanceof Refusal && TAKEN.includes(error.code);
    this.#leave();
    this.#outcomes++;
    this.#attempts++;
    if (!isTaken && error.name !== "TimeoutError") this.#refusals++; // while the store is down, every room times out
    if (this.#attempts >= MAX_ATTEMPTS || this.#refusals >= MAX_REFUSALS) return this.cancel(error);

    if (isTaken && !this.#taken.includes(id)) {
      this.#taken.push(id);
      this.#retry = id;
    } else {
      this.#skipped.push(id);
    }
    void this.#ask();
  }

  #leave() {
    const visit = this.#visit;
    this.#visit = undefined;
    visit?.stop();
    if (visit && !visit.wasOpen) void visit.room.close();
  }
}
