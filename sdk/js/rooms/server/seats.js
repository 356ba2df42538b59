import { parseIssuedID } from "../shared/matching.js";
import { runOf } from "./host/run.js";
import { seatings } from "./matching/seating.js";
import { checkCount, checkOptions } from "./options.js";
import { constructedID } from "./room.js";

/**
 * The options of `seats`.
 * @typedef {object} SeatOptions
 * @property {number} [otherRegionsAfter] the milliseconds after which a search that is alone in its region joins a room in another. It is
 *   10,000 by default, and at most 20,000. Infinity keeps the regions apart
 */

const MAX_SEATS = 1000;
const OTHER_REGIONS_AFTER_MS = 10_000;
/** A longer wait would leave no time for the move before the search's `PATIENCE_MS` ends. */
const MAX_REGION_WAIT_MS = 20_000;

/** The seats of a room, as `seats` returns them. */
export class Seats {
  /** @param {number} count @param {SeatOptions} [options] */
  constructor(count, options = {}) {
    checkOptions("seats", options, ["otherRegionsAfter"]);
    const issued = parseIssuedID(constructedID);
    /** How many users the room admits at a time. @readonly */
    this.count = checkCount("number of seats", count, MAX_SEATS);
    /** The key that was passed to `match` or `invite`, such as a game mode, or "". A client chooses it, so check it in `join`. @readonly */
    this.key = issued?.key ?? "";
    /** Whether `match` never offers the room, because its ID is from `invite` or the game has chosen it. @readonly */
    this.isPrivate = !issued?.isPublic;
    /** As in `SeatOptions`. @readonly */
    this.otherRegionsAfter = checkRegionWait(options.otherRegionsAfter ?? OTHER_REGIONS_AFTER_MS);
  }

  /** Whether the room admits new players while it has a free seat. */
  get isOpen() {
    return !runOf(this).admitted;
  }

  /**
   * Refuses new players with "closed". The users who are online now keep their seats, and can leave and return.
   * @param {readonly string[]} [users] get seats too, as when `create` names a match's players. It throws if there are too few
   */
  close(users) {
    const run = runOf(this);
    if (users === undefined) return run.admit(run.admitted ?? run.online);
    if (!Array.isArray(users) || !users.every((user) => typeof user === "string" && user)) throw new TypeError("seats.close(users) needs a list of user IDs");
    const admitted = [...new Set([...run.online, ...users])];
    if (admitted.length > this.count) throw new RangeError(`cannot seat ${admitted.length} users in a room with ${this.count} seats`);
    run.admit(Object.freeze(admitted));
  }

  /** Admits new players again, and frees the seats of the users who are offline. */
  open() {
    runOf(this).admit(undefined);
  }

  /**
   * Returns the users who have searched together with a user, including that user. It is complete from the first member's `join` on.
   * @param {string} user
   * @returns {readonly string[]}
   */
  partyOf(user) {
    const run = runOf(this);
    return run.readFact(`party ${user}`, () => seatings.get(run.context)?.partyOf(user) ?? [user]);
  }
}

/** @param {unknown} ms */
function checkRegionWait(ms) {
  if (typeof ms === "number" && (ms === Infinity || ms >= 0 && ms <= MAX_REGION_WAIT_MS)) return ms;
  throw new RangeError(`invalid otherRegionsAfter ${ms}: use 0 to ${MAX_REGION_WAIT_MS} milliseconds, or Infinity to keep the regions apart`);
}

/**
 * Limits a room to `count` users. Further users are refused with "full". Unless the class has `create`, clients can find its rooms with
 * `match()` and open them with `invite()`. Assign it to a field, as in `seats = seats(16)`.
 * @param {number} count @param {SeatOptions} [options]
 */
export function seats(count, options) {
  return new Seats(count, options);
}
