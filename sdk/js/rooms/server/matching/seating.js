import { Refusal } from "../../shared/errors.js";
import { matchmakerOf, parseMatchID } from "../../shared/matching.js";
import { encodeUse, nameOf } from "../../shared/protocol.js";
import { REPORT_EVERY_MS } from "./matchmaker.js";
/** @import { Host } from "../host/host.js" */

/** Enforces one room's seats, and keeps its matchmaker informed. */
export class Seating {
  /** The matchmaker's name, or undefined for a private room. */
  matchmaker;
  #host;
  #id;
  #count;
  /** The users in the last report, or null if that took the room off the list. @type {readonly string[] | null | undefined} */
  #reported;
  /** @type {NodeJS.Timeout | undefined} */
  #timer;

  /** @param {Host} host @param {string} id @param {number} count */
  constructor(host, id, count) {
    const match = parseMatchID(id);
    this.matchmaker = match && nameOf(matchmakerOf(host.kind.name), match.key);
    this.#host = host;
    this.#id = id;
    this.#count = count;
    if (host.room.saved && !this.#listedUsers) this.#reported = null;
    host.room.signal.addEventListener("abort", () => clearTimeout(this.#timer));
  }

  /** @param {string} user who is not online yet */
  refusalOf(user) {
    const { online, admitted } = this.#host.record;
    if (admitted) return admitted.includes(user) ? undefined : new Refusal("closed");
    return online.length < this.#count ? undefined : new Refusal("full");
  }

  /** Reports a change of the seats, in the same commit. */
  update() {
    const { room, record, isCopy, isUsed } = this.#host, users = this.#listedUsers;
    if (users === this.#reported || !this.matchmaker || isCopy || !isUsed) return;
    record.region ??= room.sessions[0]?.info.region;
    clearTimeout(this.#timer);
    this.#timer = users ? setTimeout(() => void room.do(() => this.#repeat()), REPORT_EVERY_MS).unref() : undefined;
    this.#reported = users;
    try {
      room.post(this.matchmaker, encodeUse("report", [this.#id, users ? { region: record.region ?? "", users } : undefined]));
    } catch { /* too many posts are unsent. The listing expires, and the game must not suffer */ }
  }

  #repeat() {
    this.#reported = undefined;
    this.update();
  }

  get #listedUsers() {
    const { online, admitted, phase } = this.#host.record;
    return phase === "present" && !admitted && online.length && online.length < this.#count ? online : null;
  }
}
