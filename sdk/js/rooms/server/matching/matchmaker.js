// The hidden kind that hands out the seats of another. It speaks the protocol of typed rooms, and is stored in their format, but has plain
// handlers: all of its messages can be repeated, so it needs none of the receipts, replies and user lists that grow with a room's visitors.

import { randomBytes } from "node:crypto";
import { CloseError } from "@trunkline/backend";
import { isRecord } from "../../shared/json.js";
import { KEY, matchmakerOf } from "../../shared/matching.js";
import { MAX_CALL, REFUSED, nameOf } from "../../shared/protocol.js";
import { Call } from "../call.js";
import { decodeMessage } from "../calls/client-calls.js";
import { RateLimits } from "../calls/rate-limits.js";
import { declareVersion, expectedVersionOf } from "../client-version.js";
import { decodeUse } from "../host/posts.js";
import { Directory } from "./directory.js";
import { LISTING_MS } from "./listing.js";
import { PARTY_PATH } from "./seating.js";
/** @import { Handlers, Room, Session } from "@trunkline/backend" */
/** @import { Progress } from "../../shared/matching.js" */
/** @import { Outcome, Reply } from "../../shared/protocol.js" */
/** @import { Kind } from "../host/kind.js" */
/** @import { Report } from "./listing.js" */

const CALLS_PER_SECOND = 30;
const LIMITED = new Call(undefined, () => {}, { rateLimit: { calls: CALLS_PER_SECOND, per: 1000 } });
const MAX_SKIPPED = 100;
const ANNOUNCE_MS = 5000;

/** Returns the handlers of a kind's matchmakers. A matchmaker's ID is its key. @param {Kind} kind @returns {Handlers<Matchmaker, Reply | undefined>} */
export const matchmakerHandlers = (kind) => ({
  create() {
    throw new CloseError(REFUSED, "not-found");
  },
  load(room) {
    room.data = new Matchmaker(kind, room);
  },
  save: ({ data }) => data.save(),
  join(_, session) {
    if (!session.user) throw new CloseError(REFUSED, "login-required");
  },
  disconnect: ({ data }, { user }) => data.directory.leave(user),
  leave: ({ data }, { user }) => data.directory.leave(user),
  message: ({ data }, session, message) => data.receive(session, message),
  async request(room, request, caller) {
    if (!caller.server) return new Response("only the app's rooms can report to a matchmaker", { status: 403 });
    const body = await request.json().catch(() => undefined);
    const outcome = room.data.report(body?.method, body?.args);
    if (!outcome) return new Response("a matchmaker takes only the reports of its rooms", { status: 400 });
    const response = Response.json(outcome), isOpening = "value" in outcome || "refused" in outcome;
    return isOpening ? room.skipCommitFor(response) : response; // a player's join awaits it
  },
  post({ data }, post) {
    const use = decodeUse(String(post));
    data.report(use?.method, use?.args);
  },
  alarm(room) {
    if (room.data.directory.hasPlayers || room.sessions.length) room.setAlarm(Date.now() + LISTING_MS);
    else room.delete();
  },
});

class Matchmaker {
  #kind;
  #room;
  /** @type {string} */
  #incarnation;
  #limits = new RateLimits(new Map([["find", LIMITED]]));

  /** @param {Kind} kind @param {Room} room */
  constructor(kind, room) {
    const own = matchmakerOf(kind.name), key = room.name.slice(own.length + 1);
    if (!KEY.test(key) || room.name !== nameOf(own, key)) throw new CloseError(REFUSED, "invalid-key");
    const saved = room.saved && JSON.parse(String(room.saved));
    this.#kind = kind;
    this.#room = room;
    this.#incarnation = saved?.life ?? randomBytes(6).toString("base64url");
    this.directory = new Directory(key, kind, saved?.state?.rooms ?? [], (id, users) => this.#announce(id, users));
    // Only the alarm puts a new matchmaker into the store, so a key that no room accepts leaves nothing behind.
    const isUnstored = room.storeWhen(() => false);
    if (!isUnstored && room.alarm === null) room.setAlarm(Date.now() + LISTING_MS);
    room.skipCommitWhen(() => true);
  }

  save() {
    const state = { rooms: this.directory.save() };
    return JSON.stringify({ typedRoom: 1, version: this.#kind.version, life: this.#incarnation, phase: "present", state, fields: ["rooms"], online: [], replies: [] });
  }

  /** @param {Session<Reply | undefined>} session its data is its last reply @param {Buffer} data */
  receive(session, data) {
    const { n, call, input, life, version: expected } = decodeMessage(data.length <= MAX_CALL ? String(data) : "");
    declareVersion(session, expected);
    session.markAcknowledged();
    if (n === undefined) return;

    if (call !== undefined) session.data = { n, ...this.#call(session, call, input) };
    const replies = session.data ? [session.data] : [];
    if (call !== undefined) return void session.send(JSON.stringify({ replies }));

    const { clients } = this.#kind, version = clients.of(session), latest = version < clients.newest ? clients.newest : undefined;
    const isOutdated = version !== (expectedVersionOf(session) || version);
    const { value: view = null } = life === undefined && !isOutdated ? this.#call(session, "find", []) : {}; // all that a simple client needs
    session.send(JSON.stringify({ sync: n, version, latest, life: this.#incarnation, view, replies }));
  }

  /**
   * Takes `report(id, open, withheld)`, which has one of the two reports, or neither if the room is closed. It returns undefined for
   * anything else.
   * @param {unknown} method @param {unknown} args @returns {Outcome | undefined}
   */
  report(method, args) {
    if (method !== "report" || !Array.isArray(args)) return undefined;
    /** @type {Report | undefined} */
    const report = args[1] ?? args[2], [id] = args;
    if (typeof id !== "string" || report && !Array.isArray(report.users)) return undefined;
    if (report?.opener !== undefined) {
      const parties = this.directory.open(id, report.opener);
      return parties ? { value: parties } : { refused: "not-found" };
    }

    this.directory.report(id, report);
    if (report?.users.length && this.#room.alarm === null) this.#room.setAlarm(Date.now() + LISTING_MS);
    return {};
  }

  /** @param {Session} session @param {string} name @param {unknown} input @returns {Outcome} */
  #call({ user, info }, name, input) {
    if (name !== "find" && name !== "invite") return { refused: "unknown-call" };
    if (LIMITED.rateLimit && this.#limits.take(LIMITED.rateLimit, user)) return { refused: "rate-limited" };
    if (name === "invite") return { value: this.directory.invite(user) };

    const progress = Array.isArray(input) && input.length <= MAX_SKIPPED && readProgress(input.at(-1), user);
    if (!progress) return { refused: "invalid-input" };
    const { seats } = this.#kind, { length } = progress.party;
    if (length > seats) return { refused: "party-too-large", detail: `a party of ${length} does not fit into ${seats} seats` };
    const offer = this.directory.find(user, info.region ?? "", input.filter((id) => typeof id === "string"), progress);
    return { value: isRecord(input.at(-1)) ? offer : offer.room };
  }

  /** @param {string} id @param {string[]} users */
  async #announce(id, users) {
    const response = await this.#room.fetch(nameOf(this.#kind.name, id), PARTY_PATH, { method: "POST", body: JSON.stringify(users), timeout: ANNOUNCE_MS });
    if (!response.ok) throw new Error(`status ${response.status}`);
  }
}

/** A client that sends no progress searches alone, and takes the first offer. @param {unknown} given @param {string} user @returns {Progress | undefined} */
function readProgress(given, user) {
  const { party = [], patience = 0, interval = 0, room, isSeated, retry } = isRecord(given) ? given : {};
  if (!Array.isArray(party) || !party.every((member) => typeof member === "string")) return undefined;
  if (typeof patience !== "number" || typeof interval !== "number") return undefined;
  const text = (/** @type {unknown} */ value) => typeof value === "string" ? value : undefined;
  return { party: [...new Set([...party, user])].sort(), patience, interval, room: text(room), isSeated: isSeated === true, retry: text(retry) };
}
