// Decides which room each search gets. docs/internals/design/realtime-rooms.md explains the rules.

import { randomBytes } from "node:crypto";
import { issuedID } from "../../shared/matching.js";
import { LISTING_MS, Listing } from "./listing.js";
import { Party } from "./party.js";
/** @import { Progress } from "../../shared/matching.js" */
/** @import { Report } from "./listing.js" */

/** A listing in the store. Releases up to 0.8.0 need `reserved` and `deadlines`. @typedef {Report & { id: string, until: number, reserved: [], deadlines: [] }} SavedListing */

/** How long a reservation outlasts its client's last question. A client that asks more slowly gets two of its intervals, up to the maximum. */
const RESERVATION_MS = 1500;
const MAX_RESERVATION_MS = 10_000;
/** How long it outlasts its client's session, because the room's report of the arrival may come later. */
const LAST_REPORT_MS = 300;
/** How long an ID may open its room. */
const OPENING_MS = 30_000;
/** How long a room is withheld after its players were sent to another. */
const MOVE_MS = 2000;
const SWEEP_MS = 100;

/** @param {Party[]} parties */
const sizeOf = (parties) => parties.reduce((sum, { size }) => sum + size, 0);

/** The open rooms and the running searches of one kind and key. It keeps nothing of past ones. */
export class Directory {
  /** @type {Map<string, Listing>} */
  #listings = new Map();
  /** By the JSON of their users. @type {Map<string, Party>} */
  #parties = new Map();
  /** Each searching user's party. @type {Map<string, Party>} */
  #searchers = new Map();
  /** Each user's private room that has yet to open. @type {Map<string, { id: string, until: number }>} */
  #invites = new Map();
  #sweptAt = 0;
  #key;
  #seats;
  #otherRegionsAfter;
  #announce;

  /**
   * @param {string} key @param {{ seats: number, otherRegionsAfter: number }} kind @param {SavedListing[]} saved
   * @param {(id: string, users: string[]) => Promise<unknown>} announce tells a room of a party
   */
  constructor(key, { seats, otherRegionsAfter }, saved, announce) {
    this.#key = key;
    this.#seats = seats;
    this.#otherRegionsAfter = otherRegionsAfter;
    this.#announce = announce;
    for (const report of saved) {
      const listing = this.#add(report.id, report.region, report.until);
      if (report.users.length) listing.update(report, report.until);
    }
  }

  /** Whether any listed room has a player. */
  get hasPlayers() {
    this.#sweep();
    for (const { count } of this.#listings.values()) if (count) return true;
    return false;
  }

  /** It omits the rooms that have yet to open, because they could not learn of their parties after a crash. @returns {SavedListing[]} */
  save() {
    this.#sweep();
    const listings = [...this.#listings.values()].filter(({ count }) => count > 0 && count < this.#seats);
    return listings.map(({ id, region, users, count, away, awaited, until }) => (
      { id, region, users, count, away, ...awaited.length > 0 && { awaited }, until, reserved: [], deadlines: [] }
    ));
  }

  /** @param {string} id @param {Report | undefined} report is missing if the room is closed or deleted */
  report(id, report) {
    if (!report) return this.#drop(id);
    const listing = this.#listings.get(id) ?? this.#add(id, report.region, 0);
    listing.update(report, Date.now() + LISTING_MS);
    this.#sweep();
  }

  /**
   * Returns the parties that are on their way to a room that does not exist, or undefined if its ID may not open one.
   * @param {string} id @param {string} user
   */
  open(id, user) {
    this.#sweep();
    if (this.#invites.get(user)?.id === id) {
      this.#invites.delete(user);
      return [];
    }
    const listing = this.#listings.get(id);
    if (!listing?.isNew) return void this.#drop(id);
    listing.isPlaced = true;
    return [...listing.parties].filter(({ size }) => size > 1).map(({ users }) => users);
  }

  /** Returns the ID of a new private room. @param {string} user */
  invite(user) {
    this.#sweep();
    this.leave(user);
    const id = this.#newID("i");
    this.#invites.set(user, { id, until: Date.now() + OPENING_MS });
    return id;
  }

  /** @param {string} user @param {string} region @param {unknown[]} skipped @param {Progress} progress its party is sorted, and has the user */
  find(user, region, skipped, progress) {
    this.#sweep();
    const party = this.#partyFor(user, region, progress);
    const lifetime = Math.min(Math.max(2 * progress.interval, RESERVATION_MS), MAX_RESERVATION_MS);
    const question = { ...progress, skipped, until: Date.now() + lifetime };
    party.questions.set(user, question);
    if (party.isComplete) party.isResumed = false;

    const hasMissedRoom = !party.listing && !progress.room; // it has closed before this client set off
    if (party.room && (party.skips(party.room) || hasMissedRoom)) this.#place(party);
    else if (party.isFinal && party.isSeated(user)) return party.offer;
    else if (!party.isComplete) this.#awaitMembers(party, user);
    else if (!party.room || this.#isLockedOut(party)) this.#place(party);
    else if (party.users.every((member) => party.isSeated(member))) this.#settle(party);

    // A user who now searches alone must leave an earlier party. A client without patience cannot wait for that.
    const { listing } = party, isSettingOff = progress.patience > 0 && progress.room !== party.room;
    if (isSettingOff && !party.isAnnounced && party.size === 1 && listing?.awaited.includes(user)) this.#introduce(party, listing);

    const { offer } = party;
    if (offer.room !== progress.room) question.isSeated = false; // the client will leave its room
    return offer;
  }

  /** Call it when a user's client has left or lost its connection. @param {string} user */
  leave(user) {
    const question = this.#searchers.get(user)?.questions.get(user);
    if (question) question.until = Math.min(question.until, Date.now() + LAST_REPORT_MS);
  }

  /** @param {string} user @param {string} region @param {Progress} progress */
  #partyFor(user, region, progress) {
    const name = JSON.stringify(progress.party), last = this.#searchers.get(user);
    const isNewSearch = last?.isFinal && !progress.room && !progress.retry;
    if (last && (isNewSearch || last !== this.#parties.get(name))) this.#remove(user, last);

    let party = this.#parties.get(name);
    if (!party || party.isFinal && !party.questions.has(user)) {
      party = new Party(progress.party, region, Date.now());
      party.sendTo(this.#listings.get(progress.room ?? ""));
      party.room = progress.room;
      party.isResumed = progress.room !== undefined;
      this.#parties.set(name, party);
    }
    this.#searchers.set(user, party);
    return party;
  }

  /** A party with a missing member has no seats, unless that member may already be playing. @param {Party} party @param {string} user */
  #awaitMembers(party, user) {
    const { listing } = party, isSeated = party.isSeated(user);
    if (party.isFinal) return;
    if (party.isResumed) party.isFinal = isSeated && Date.now() - party.since >= RESERVATION_MS;
    else if (!listing || isSeated && party.users.every((member) => listing.users.includes(member))) party.isFinal = isSeated;
    else party.sendTo(undefined);
  }

  /** Reports whether a party's room has stopped admitting players before all members were in. @param {Party} party */
  #isLockedOut(party) {
    const { listing } = party;
    return listing?.isWaitingForAbsent && party.users.some((user) => !party.isSeated(user) && !listing.users.includes(user));
  }

  /** Sends a party to the room that it is already in, or else the best one, or else a new one. @param {Party} party */
  #place(party) {
    party.sendTo(undefined);
    for (const { id, isNew, parties } of this.#listings.values()) {
      if (isNew && !parties.size && party.skips(id)) this.#drop(id); // so that one client cannot pile up listings
    }
    if (!party.isComplete) return;

    const isOwn = (/** @type {Listing} */ { id, users, count }) => count < this.#seats && party.users.every((user) => users.includes(user)) && !party.skips(id);
    const listing = [...this.#listings.values()].find(isOwn) ?? this.#bestFor(party) ?? this.#add(this.#newID("m"), party.region, 0);
    if (listing.isNew) listing.until = Date.now() + OPENING_MS;
    this.#send(party, listing);
    const hasCompany = listing.settled > 1 && !this.#mergeTargets(listing).length;
    party.isFinal = party.size === 1 && (hasCompany || !this.#hasAlternative(party)); // saves a round trip
  }

  /** Ends a seated party's search, unless it is alone and another room has, or may soon have, company for it. @param {Party} party */
  #settle(party) {
    const { listing, size } = party, now = Date.now();
    const hasCompany = !listing || listing.settled > size;
    if (listing && hasCompany && this.#mergeAcrossRegions(listing)) return;
    if (hasCompany || now - party.since >= party.patience || !this.#hasAlternative(party)) {
      party.isFinal = true;
      return;
    }

    const better = listing.hasOnly(party) && this.#bestFor(party);
    if (!better || !better.count) return;
    listing.heldUntil = now + MOVE_MS;
    this.#send(party, better);
  }

  /**
   * Keeps a room's searches open during the wait for other regions, and then moves them all if they fill a room there. Returns false if
   * they should end where they are.
   * @param {Listing} listing
   */
  #mergeAcrossRegions(listing) {
    const now = Date.now(), parties = this.#groupIn(listing), targets = this.#mergeTargets(listing);
    if (parties.every(({ since }) => now - since < this.#otherRegionsAfter)) return targets.length > 0;

    const target = targets.find(({ count, expected }) => count + expected + sizeOf(parties) === this.#seats);
    if (!target) return false;
    listing.heldUntil = now + MOVE_MS;
    for (const party of parties) this.#send(party, target);
    return true;
  }

  /** Returns the occupied rooms of other regions that all of a room's users can still move to. @param {Listing} listing */
  #mergeTargets(listing) {
    const now = Date.now(), parties = this.#groupIn(listing), size = sizeOf(parties);
    if (!size) return [];
    return [...this.#listings.values()].filter((other) => (
      other.region !== listing.region && other.count > 0 && other.fits(size, now) && !parties.some((party) => party.skips(other.id))
    ));
  }

  /**
   * Returns a room's searches that can still move, or none if any user in the room must stay. A user on the way does not prevent a move,
   * because every client's first question lacks patience.
   * @param {Listing} listing
   */
  #groupIn(listing) {
    const parties = [...listing.parties].filter(({ isFinal, isComplete, patience }) => !isFinal && isComplete && patience > this.#otherRegionsAfter);
    const present = parties.flatMap(({ users }) => users).filter((user) => listing.users.includes(user));
    return present.length < listing.count ? [] : parties;
  }

  /** @param {Party} party @param {Listing} listing */
  #send(party, listing) {
    party.sendTo(listing);
    if (party.size > 1 && listing.isPlaced) this.#introduce(party, listing); // a new room learns of its parties when it opens
  }

  /** Tells a room of a party, and withholds the offer until then. @param {Party} party @param {Listing} listing */
  #introduce(party, listing) {
    party.isAnnouncing = true;
    party.isAnnounced = true;
    party.isFinal = false; // or its next question, which names no room, would start a new search
    this.#announce(listing.id, party.users).catch(() => party.unreachable.push(listing.id)).then(() => {
      if (party.room === listing.id) party.isAnnouncing = false;
    });
  }

  /** Returns the fullest other room that fits a party. Other regions count only after the wait, and come last. @param {Party} party */
  #bestFor(party) {
    const now = Date.now(), mayTravel = now - party.since >= this.#otherRegionsAfter;
    let best, bestRank = -1;
    for (const listing of this.#listings.values()) {
      const isLocal = listing.region === party.region, taken = listing.count + listing.expected;
      const rank = isLocal && taken ? this.#seats + taken : taken;
      if (rank <= bestRank || listing === party.listing || !isLocal && !(mayTravel && taken)) continue;
      if (!listing.fits(party.size, now) || party.skips(listing.id)) continue;
      best = listing;
      bestRank = rank;
    }
    return best;
  }

  /** Reports whether a room other than its own may have company for a party before its patience runs out. @param {Party} party */
  #hasAlternative(party) {
    if (party.size === this.#seats) return false;
    const mayTravel = this.#otherRegionsAfter < party.patience;
    for (const listing of this.#listings.values()) {
      if (listing === party.listing || listing.region !== party.region && !mayTravel) continue;
      if (listing.mayFit(party.size) && !party.rejects(listing.id)) return true;
    }
    return false;
  }

  /** @param {"m" | "i"} prefix */
  #newID(prefix) {
    return issuedID(prefix, randomBytes(6).toString("hex"), this.#key);
  }

  /** @param {string} id @param {string} region @param {number} until */
  #add(id, region, until) {
    const listing = new Listing(id, region, this.#seats, until);
    this.#listings.set(id, listing);
    return listing;
  }

  /** The room's parties keep its ID, because it may have closed on their arrival. @param {string} id */
  #drop(id) {
    for (const party of this.#listings.get(id)?.parties ?? []) party.listing = undefined;
    this.#listings.delete(id);
  }

  /** @param {string} user @param {Party} party */
  #remove(user, party) {
    const name = JSON.stringify(party.users);
    this.#searchers.delete(user);
    party.questions.delete(user);
    if (party.questions.size) return;
    party.sendTo(undefined);
    if (this.#parties.get(name) === party) this.#parties.delete(name);
  }

  #sweep() {
    const now = Date.now(), elapsed = now - this.#sweptAt;
    if (Math.abs(elapsed) < SWEEP_MS) return;
    this.#sweptAt = now;
    for (const [user, party] of this.#searchers) {
      if ((party.questions.get(user)?.until ?? 0) <= now) this.#remove(user, party);
    }
    for (const listing of this.#listings.values()) {
      listing.chargeHolders(Math.max(elapsed, 0));
      if (!listing.isAlive(now)) this.#drop(listing.id);
    }
    for (const [user, { until }] of this.#invites) {
      if (until <= now) this.#invites.delete(user);
    }
  }
}
