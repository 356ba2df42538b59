import { CloseError } from "@trunkline/backend";
import { Refusal } from "../../shared/errors.js";
import { isReservedID, matchmakerOf, parseIssuedID } from "../../shared/matching.js";
import { REFUSED, TRY_LATER, nameOf } from "../../shared/protocol.js";
import { freeSeats } from "./listing.js";
import { Reports } from "./reports.js";
/** @import { Session } from "@trunkline/backend" */
/** @import { Host } from "../host/host.js" */
/** @import { RoomContext } from "../host/run.js" */
/** @import { Status } from "./reports.js" */

/** Where a matchmaker tells a room of a party, before it sends the members there. */
export const PARTY_PATH = "/party";
/** A report names only this many of the latest arrivals. */
const REPORTED_USERS = 32;
/** How long a room remembers a party of which no member has arrived. */
const PARTY_ARRIVAL_MS = 60_000;
/** A node notices a silent client within seconds only while messages flow, so a room with a free seat sends empty ones. */
const BEAT_MS = 1000;

/** @type {WeakMap<RoomContext, Seating>} */
export const seatings = new WeakMap();

/** Enforces one room's seats, and keeps its matchmaker informed. */
export class Seating {
  /** The name of the matchmaker that has issued the room's ID, or undefined if the game has chosen it. */
  matchmaker;
  /** @type {Reports | undefined} */
  reports;
  #host;
  #count;
  /** Whether quick match offers the room. */
  #isPublic;
  /** Whether only the matchmaker can let the room's ID open it. */
  #isReserved;
  /** The parts of the record as of the last report. @type {Partial<Host["record"]>} */
  #reported = {};
  /** When each party was announced. @type {WeakMap<readonly string[], number>} */
  #announcedAt = new WeakMap();
  /** @type {NodeJS.Timeout | undefined} */
  #beatTimer;

  /** @param {Host} host @param {string} id @param {number} count */
  constructor(host, id, count) {
    const issued = host.kind.isMatched ? parseIssuedID(id) : undefined;
    this.matchmaker = issued && nameOf(matchmakerOf(host.kind.name), issued.key);
    this.#host = host;
    this.#count = count;
    this.#isPublic = Boolean(issued?.isPublic);
    this.#isReserved = host.kind.isMatched && isReservedID(id);
    seatings.set(host.context, this);
    if (!this.matchmaker || host.isCopy) return;
    const { phase, admitted } = host.record;
    this.reports = new Reports(host.room, this.matchmaker, id, () => this.#describe(), phase === "present" && !admitted);
    host.room.signal.addEventListener("abort", () => this.#setBeating(false));
  }

  /**
   * Runs a session's join. Only the first player to whom the matchmaker has given a room's ID opens that room. It throws a CloseError for
   * any other visitor of a missing room, and for a stranger who must wait for disconnected users.
   * @param {Session} session
   */
  async join(session) {
    const { record, presence } = this.#host, { user } = session;
    if (!this.#isReserved || !user || record.online.includes(user)) return presence.join(session).finally(() => this.noteConnection());
    if (record.phase === "missing" && this.reports) return this.#open(session, this.reports);
    if (record.phase !== "present") throw new CloseError(REFUSED, "not-found");

    if (this.#isPublic && !this.refusalOf(user) && !record.admitted && !freeSeats(this.#count, record.online.length, this.#countAway())) {
      this.noteConnection();
      throw new CloseError(TRY_LATER, "The room is waiting for its users to reconnect");
    }
    return presence.join(session);
  }

  /** @param {string} user who is not online yet */
  refusalOf(user) {
    const { online, admitted } = this.#host.record;
    if (admitted) return admitted.includes(user) ? undefined : new Refusal("closed");
    return online.length < this.#count ? undefined : new Refusal("full");
  }

  /** Reports a change of the seats. It runs for every tick. */
  update() {
    const { online, admitted, phase } = this.#host.record, last = this.#reported;
    if (online === last.online && admitted === last.admitted && phase === last.phase) return;
    this.#reported = { online, admitted, phase };
    this.noteConnection();
  }

  /** Call it when a user may have lost or regained their last connection. */
  noteConnection() {
    const { online, admitted, phase } = this.#host.record;
    if (!this.#isPublic || !this.reports || phase === "missing") return;
    this.reports.send();
    this.#setBeating(phase === "present" && !admitted && online.length > 0 && online.length < this.#count);
  }

  /** @param {boolean} isOn */
  #setBeating(isOn) {
    const { room } = this.#host;
    if (isOn && !room.signal.aborted) {
      this.#beatTimer ??= setInterval(() => void room.broadcast("{}", { unreliable: true }), BEAT_MS).unref();
    } else {
      clearInterval(this.#beatTimer);
      this.#beatTimer = undefined;
    }
  }

  /** @param {string} user @returns {readonly string[]} */
  partyOf(user) {
    return this.#host.record.parties?.find((party) => party.includes(user)) ?? Object.freeze([user]);
  }

  /** @param {Request} request from a server */
  isAnnouncement(request) {
    return this.#isPublic && request.method === "POST" && new URL(request.url).pathname === PARTY_PATH;
  }

  /** @param {Request} request */
  async receiveAnnouncement(request) {
    const users = await request.json().catch(() => undefined);
    if (!Array.isArray(users)) return new Response("send a list of user IDs", { status: 400 });
    this.#addParty(users);
    this.noteConnection();
    return new Response();
  }

  /** Records a party, takes its members out of their earlier ones, and evicts those that have left or never came. @param {string[]} users */
  #addParty(users) {
    const { record } = this.#host, now = Date.now(), party = Object.freeze([...users]);
    const seated = new Set([...record.online, ...record.admitted ?? []]);
    const isCurrent = (/** @type {readonly string[]} */ other) => (
      other.some((user) => seated.has(user)) || now - (this.#announcedAt.get(other) ?? 0) < PARTY_ARRIVAL_MS
    );
    const remainderOf = (/** @type {readonly string[]} */ other) => (
      other.some((user) => party.includes(user)) ? Object.freeze(other.filter((user) => !party.includes(user))) : other
    );
    const others = record.parties?.filter(isCurrent).map(remainderOf) ?? [];
    record.parties = [...others, party].filter(({ length }) => length > 1);
    this.#announcedAt.set(party, now);
  }

  /** The room stays missing, and so out of the store, unless the join succeeds. @param {Session} session @param {Reports} reports */
  async #open(session, reports) {
    const host = this.#host, { record, effects } = host, region = session.info.region ?? "";
    const parties = await reports.askToOpen(session.user, region).catch(() => {
      throw new CloseError(TRY_LATER, "The matchmaker does not respond");
    });
    if (!parties) throw new CloseError(REFUSED, "not-found");

    record.parties = undefined; // those of an earlier attempt may have cancelled
    for (const party of parties) this.#addParty(party);
    record.region = region;
    record.phase = "present";
    try {
      await host.presence.join(session);
    } finally {
      if (host.effects === effects) record.phase = "missing";
    }
  }

  #countAway() {
    const { record, room } = this.#host, connected = new Set();
    for (const session of room.sessions) if (session.connected) connected.add(session.user);
    return record.online.filter((user) => !connected.has(user)).length;
  }

  /** @returns {Status} */
  #describe() {
    const { online, admitted, phase, parties = [], region = "" } = this.#host.record, count = online.length;
    if (phase !== "present" || admitted) return [];
    const awaited = parties.flat().filter((user) => !online.includes(user)).slice(-REPORTED_USERS);
    const report = { region, users: online.slice(-REPORTED_USERS), count, away: this.#countAway(), ...awaited.length > 0 && { awaited } };
    return count && freeSeats(this.#count, count, report.away) > 0 ? [report] : [null, report];
  }
}
