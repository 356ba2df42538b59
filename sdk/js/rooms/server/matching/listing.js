/** @import { Party } from "./party.js" */

/**
 * What a room tells its matchmaker. Its size does not depend on the room's.
 * @typedef {object} Report
 * @property {string} region
 * @property {readonly string[]} users the latest arrivals
 * @property {number} [count] the number of users, if `users` may be incomplete
 * @property {number} [away] how many of them are disconnected
 * @property {readonly string[]} [awaited] the latest members of the room's parties who are not in it
 * @property {string} [opener] the user who asks to open the room, which does not exist yet
 */

/** How often an open room repeats its report. That also keeps the matchmaker loaded, with the default `releaseAfter`. */
export const REPORT_EVERY_MS = 20_000;
export const LISTING_MS = 3 * REPORT_EVERY_MS;
/** How long in all one user's reservations can keep other searches out of a room. It is well within a search's patience. */
const MAX_HOLD_MS = 10_000;
/** The limit if members of the user's party are not searching. They may be reconnecting to the matchmaker, or be invented. */
const MAX_INCOMPLETE_HOLD_MS = 2000;
const MAX_HOLDERS = 1000;

/**
 * Returns how many strangers a matched room admits now. Its last seat usually starts the game, so that seat waits for the disconnected
 * users to return or leave. If all users are disconnected, every seat does.
 * @param {number} seats @param {number} count its users @param {number} away the disconnected ones
 */
export function freeSeats(seats, count, away) {
  if (!away) return seats - count;
  return away < count ? Math.max(seats - count - 1, 0) : 0;
}

/** What a matchmaker knows of one room. */
export class Listing {
  /** @type {readonly string[]} */
  users = [];
  count = 0;
  away = 0;
  /** @type {readonly string[]} */
  awaited = [];
  /** Whether the ID may still open a room, because none has reported under it. */
  isNew = true;
  /** Whether a backend has had the room. A request to any other room would place it in the matchmaker's region. */
  isPlaced = false;
  /** The room is not offered before this time, because its players are moving out. */
  heldUntil = 0;
  /** The searches that have been sent to the room. @type {Set<Party>} */
  parties = new Set();
  #seats;
  /** How long each user has held seats without taking them, since the room last gained another player. @type {Map<string, number>} */
  #heldFor = new Map();

  /** @param {string} id @param {string} region @param {number} seats @param {number} until */
  constructor(id, region, seats, until) {
    this.id = id;
    this.region = region;
    this.until = until;
    this.#seats = seats;
  }

  /** @param {Report} report @param {number} until */
  update({ region, users, count = users.length, away = 0, awaited = [] }, until) {
    if (this.#heldFor.size > MAX_HOLDERS) this.#heldFor.clear();
    if (count > this.count) {
      const arrivals = users.filter((user) => !this.users.includes(user));
      this.#heldFor = new Map([...this.#heldFor].filter(([user]) => arrivals.includes(user)));
    }
    Object.assign(this, { region, users, count, away, awaited, until, isNew: false, isPlaced: true });
  }

  /** The number of users who have a reservation, and are neither in the room nor overdue. */
  get expected() {
    let expected = 0;
    for (const party of this.parties) if (!this.#isOverdue(party)) expected += this.#countMissing(party);
    return expected;
  }

  /** Charges the searches that hold seats for the time that has passed. @param {number} ms */
  chargeHolders(ms) {
    for (const party of this.parties) {
      if (!this.#countMissing(party)) continue;
      for (const user of party.questions.keys()) this.#heldFor.set(user, (this.#heldFor.get(user) ?? 0) + ms);
    }
  }

  /** Reports whether a party would be alone in the room. @param {Party} party */
  hasOnly(party) {
    const overdue = this.#isOverdue(party) ? this.#countMissing(party) : 0;
    return this.count + this.expected + overdue <= party.size;
  }

  /** @param {Party} party */
  #countMissing(party) {
    return party.users.filter((user) => !this.users.includes(user)).length;
  }

  /** @param {Party} party */
  #isOverdue(party) {
    const limit = party.isComplete ? MAX_HOLD_MS : MAX_INCOMPLETE_HOLD_MS;
    return party.users.some((user) => (this.#heldFor.get(user) ?? 0) >= limit);
  }

  /** The number of users, except those who have not confirmed their arrival, and so may have cancelled on their way in. */
  get settled() {
    let settled = this.count;
    for (const party of this.parties) settled -= party.users.filter((user) => this.users.includes(user) && !party.isSeated(user)).length;
    return settled;
  }

  /** Whether every seat is taken or reserved. Overdue users count, because their joins may be waiting in the room. */
  get isBooked() {
    let booked = this.count;
    for (const party of this.parties) booked += this.#countMissing(party);
    return booked >= this.#seats;
  }

  get isWaitingForAbsent() {
    return this.away > 0 && !freeSeats(this.#seats, this.count, this.away);
  }

  /** Reports whether the room can be offered to this many users. @param {number} size @param {number} now */
  fits(size, now) {
    return (this.count > 0 || this.isNew) && this.heldUntil <= now && freeSeats(this.#seats, this.count, this.away) - this.expected >= size;
  }

  /** Reports whether this many users could have company here, once the reservations and disconnections are resolved. @param {number} size */
  mayFit(size) {
    return (this.count > 0 || this.parties.size > 0) && this.settled - this.away + size <= this.#seats;
  }

  /** Whether the room is, or may soon be, of use to a search. @param {number} now */
  isAlive(now) {
    return this.parties.size > 0 || this.until > now && (this.isNew || this.mayFit(1));
  }
}
