/** @import { Offer, Progress } from "../../shared/matching.js" */
/** @import { Listing } from "./listing.js" */

/** A user's latest question, which counts until its time. @typedef {Progress & { skipped: unknown[], until: number }} Question */

/** The search of users who must land in one room. A user who searches alone is a party of one. */
export class Party {
  /** The members who are searching. @type {Map<string, Question>} */
  questions = new Map();
  /** The room to which the party has been sent. It stays set when that room's listing is dropped. @type {string | undefined} */
  room;
  /** @type {Listing | undefined} */
  listing;
  /** Whether the search ends in `room`. */
  isFinal = false;
  /** Whether the search began on another backend, and some members have yet to ask this one. They may have finished there. */
  isResumed = false;
  /** Whether the room has yet to learn of the party, whose members must wait for that. */
  isAnnouncing = false;
  /** Whether the room has been told of the party, or is being told. */
  isAnnounced = false;
  /** The rooms that could not be told of the party. @type {string[]} */
  unreachable = [];

  /** @param {string[]} users sorted @param {string} region @param {number} since */
  constructor(users, region, since) {
    this.users = users;
    this.region = region;
    this.since = since;
  }

  get size() {
    return this.users.length;
  }

  get isComplete() {
    return this.questions.size === this.size;
  }

  get patience() {
    return Math.min(...[...this.questions.values()].map(({ patience }) => patience));
  }

  /** A room that has lost its listing may have closed on the party's arrival. @returns {Exclude<Offer, string>} */
  get offer() {
    if (!this.room || this.isAnnouncing) return {};
    return { room: this.room, isFinal: this.isFinal, fillsRoom: this.listing?.isBooked ?? true };
  }

  /** @param {string} user */
  isSeated(user) {
    const question = this.questions.get(user);
    return Boolean(question?.isSeated) && question?.room === this.room;
  }

  /** Reports whether the party must not be sent to a room now. @param {string} id */
  skips(id) {
    return this.unreachable.includes(id) || [...this.questions.values()].some(({ skipped }) => skipped.includes(id));
  }

  /** Reports whether it never will be. @param {string} id */
  rejects(id) {
    return this.skips(id) && ![...this.questions.values()].some(({ retry }) => retry === id);
  }

  /** Reserves seats in a room, and frees those in the previous one. @param {Listing | undefined} listing */
  sendTo(listing) {
    this.listing?.parties.delete(this);
    listing?.parties.add(this);
    this.listing = listing;
    this.room = listing?.id;
    this.isFinal = false;
    this.isResumed = false;
    this.isAnnouncing = false;
    this.isAnnounced = false;
  }
}
