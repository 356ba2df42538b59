// Each room enforces its own seats, so the matchmaker may be wrong: a client that is refused asks again. That lets it answer in its view,
// without waiting for the store.

import { randomBytes } from "node:crypto";
import { KEY, matchID } from "../../shared/matching.js";
import { call } from "../call.js";
import { caller, clientVersion } from "../caller.js";
import { currentRun } from "../host/run.js";
import { Room, refuse } from "../room.js";
/** @import { StandardSchemaV1 } from "@standard-schema/spec" */
/** @import { RoomClass } from "../../shared/types.js" */

/** What a room with players and a free seat reports. @typedef {{ region: string, users: readonly string[] }} Report */
/**
 * `reserved` has the users who are on their way, oldest first, and `deadlines` has their reservations' ends. Lists of primitives keep a
 * search through all rooms cheap.
 * @typedef {Report & { id: string, until: number, reserved: string[], deadlines: number[] }} OpenRoom
 */

const RESERVATION_MS = 10_000;
/** How often an open room repeats its report. That also keeps the matchmaker loaded, with the default `releaseAfter`. */
export const REPORT_EVERY_MS = 20_000;
const LISTING_MS = 3 * REPORT_EVERY_MS;

/** @type {StandardSchemaV1<unknown[]>} */
const List = {
  "~standard": { version: 1, vendor: "trunkline", validate: (value) => Array.isArray(value) ? { value } : { issues: [{ message: "expected a list" }] } },
};

/** @param {OpenRoom} room @param {number} index */
function cancel({ reserved, deadlines }, index) {
  if (index >= 0) for (const list of [reserved, deadlines]) list.splice(index, 1);
}

/** A prefix keeps a user ID from naming a built-in property. @param {string} user */
const keyOf = (user) => `:${user}`;

/**
 * Returns the class of a kind's matchmakers, which serve the same clients as the kind. A room's ID is its key.
 * @param {number} seats @param {number} version @param {number} [oldestClient] @returns {RoomClass<any>}
 */
export const matchmakerFor = (seats, version, oldestClient) => class Matchmaker extends Room {
  static optimistic = true;
  static oldestClient = oldestClient;
  version = version;
  state = { rooms: /** @type {OpenRoom[]} */ ([]), answers: /** @type {Record<string, string>} */ ({}) };

  /** @param {object} saved */
  migrate(saved) {
    return saved;
  }

  /** @param {object} saved */
  migrateBack(saved) {
    return saved;
  }

  view() {
    return this.state.answers[keyOf(this.user)];
  }

  join() {
    if (!KEY.test(this.id)) return refuse("invalid-key");
    const expected = currentRun()?.caller.version;
    if (expected && expected !== clientVersion()) return; // an outdated client cannot use a seat, and would keep two players apart
    this.state.answers[keyOf(this.user)] = this.#reserve([]);
  }

  leave() {
    delete this.state.answers[keyOf(this.user)];
  }

  find = call(List, (refused) => this.#reserve(refused));

  /** @param {string} id @param {Report} [report] is missing if the room is full, closed or empty */
  report(id, report) {
    const { rooms } = this.state, index = rooms.findIndex((room) => room.id === id), known = rooms[index];
    if (!report) return void (known && rooms.splice(index, 1));
    const room = { id, ...report, until: Date.now() + LISTING_MS, reserved: known?.reserved ?? [], deadlines: known?.deadlines ?? [] };
    for (const user of report.users) cancel(room, room.reserved.indexOf(user));
    rooms[known ? index : rooms.length] = room;
    this.alarmAt ??= Date.now() + LISTING_MS;
  }

  alarm() {
    this.#expire();
    if (this.state.rooms.length || this.online.length) this.alarmAt = Date.now() + LISTING_MS;
    else this.delete();
  }

  /** Picks the user's own room, or else the fullest one in the user's region, or else a new one. @param {unknown[]} refused */
  #reserve(refused) {
    const { user } = this, { region } = caller();
    this.#expire(user);
    let best, bestCount = 0;
    for (const room of this.state.rooms) {
      if (room.region !== region || refused.includes(room.id)) continue;
      if (room.users.includes(user)) return room.id;
      const count = room.users.length + room.reserved.length;
      if (count > bestCount && count < seats) [best, bestCount] = [room, count];
    }

    const until = Date.now() + RESERVATION_MS;
    if (!best) this.state.rooms.push(best = { id: matchID(randomBytes(6).toString("hex"), this.id), region, users: [], until, reserved: [], deadlines: [] });
    best.reserved.push(user);
    best.deadlines.push(until);
    this.alarmAt ??= Date.now() + LISTING_MS;
    return best.id;
  }

  /** @param {string} [user] loses any reservation too */
  #expire(user = "") {
    const now = Date.now();
    this.state.rooms = this.state.rooms.filter((room) => {
      cancel(room, room.reserved.indexOf(user));
      while (room.deadlines[0] <= now) cancel(room, 0);
      return room.until > now; // reservations must not keep a dead room listed
    });
  }
};
