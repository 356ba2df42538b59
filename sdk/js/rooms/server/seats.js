import { parseMatchID } from "../shared/matching.js";
import { runOf } from "./host/run.js";
import { checkCount } from "./options.js";
import { constructedID } from "./room.js";

const MAX_SEATS = 1000;

/** The seats of a room, as `seats` returns them. */
export class Seats {
  /** @param {number} count */
  constructor(count) {
    /** How many users the room admits at a time. @readonly */
    this.count = checkCount("number of seats", count, MAX_SEATS);
    /** The key that was passed to `match`, such as a game mode, or "". A client chooses it, so check it in `join`. @readonly */
    this.key = parseMatchID(constructedID)?.key ?? "";
  }

  /** Whether the room admits new players while it has a free seat. */
  get isOpen() {
    return !runOf(this).admitted;
  }

  /** Refuses new players with "closed". The users who are online now keep their seats, and can leave and return. */
  close() {
    const run = runOf(this);
    run.admit(run.admitted ?? run.online);
  }

  /** Admits new players again, and frees the seats of the users who are offline. */
  open() {
    runOf(this).admit(undefined);
  }
}

/**
 * Limits a room to `count` users, and lets clients find it with `match()`. Further users are refused with "full". Assign it to a field, as in
 * `seats = seats(16)`.
 * @param {number} count
 */
export function seats(count) {
  return new Seats(count);
}
