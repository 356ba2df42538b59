// The hidden rooms that hold and list recordings. Only rooms and servers can reach their methods.

import { splitName } from "../../shared/protocol.js";
import { Room, refuse } from "../room.js";
import { ARCHIVE, CATALOG, DAY_MS, HOUR_MS, withUsers } from "./format.js";
/** @import { Summary } from "./format.js" */
/** @import { Filter } from "./recordings.js" */

/** A recording or an hour in a catalog. @typedef {{ id: string, startedAt: number, until: number, functions: string[], room?: string, users?: string[], names?: string[] }} Listing */

/** A server call's result has at most 32 KiB, and JSON doubles each line break. */
const PAGE_SIZE = 30_000;
/** A change copies the objects on its path, so a catalog groups its listings by their start. */
const GROUP_MS = 10_000;

/** @param {number} time */
const hourOf = (time) => String(Math.floor(time / HOUR_MS));
/** @param {number} time */
const groupOf = (time) => Math.floor(time / GROUP_MS);

/** Rounding up the expiry spares a catalog most updates and alarms. @param {Summary} summary @returns {Listing} */
function listingOf({ id, room, users, names = [], functions = [], startedAt, expiresAt }) {
  const until = Math.ceil(expiresAt / HOUR_MS) * HOUR_MS;
  return { id, room, users, names, functions: functions.map((name) => `${splitName(room).kind}.${name}`), startedAt, until };
}

class Hidden extends Room {
  static incremental = true;

  join() {
    return refuse("not-found");
  }
}

/** Holds one recording. Its ID is the recording's. */
class Archive extends Hidden {
  state = { summary: /** @type {Summary | null} */ (null), size: 0, pages: /** @type {string[]} */ ([]), isErased: false };

  /**
   * Adds the data and the users that are new. It returns false if the recording was deleted or has expired, or if the data does not continue
   * it, as after one of the two rooms was restored from a backup.
   * @param {Summary} sent @param {number} offset @param {string} data
   */
  append(sent, offset, data) {
    const { state } = this, last = state.summary, start = offset % PAGE_SIZE;
    if (state.isErased) return false;
    const overlap = state.pages.slice(Math.floor(offset / PAGE_SIZE)).join("").slice(start, start + data.length);
    if (offset > state.size || !data.startsWith(overlap) || sent.expiresAt <= Date.now()) {
      if (!last) this.delete();
      return false;
    }
    if (offset + data.length < state.size) return true;
    while (state.size < offset + data.length) {
      const page = Math.floor(state.size / PAGE_SIZE), part = data.slice(state.size - offset, (page + 1) * PAGE_SIZE - offset);
      state.pages[page] = (state.pages[page] ?? "") + part;
      state.size += part.length;
    }

    const summary = { ...sent, ...last && withUsers(last, sent.users, sent.names ?? []) }, listing = listingOf(summary);
    if (!last || JSON.stringify(listingOf(last)) !== JSON.stringify(listing)) this.post(Catalog, hourOf(summary.startedAt)).add(listing);
    state.summary = summary;
    this.alarmAt = summary.expiresAt;
    return true;
  }

  describe() {
    const { summary, pages } = this.state;
    return summary && { summary, pages: pages.length };
  }

  /** @param {number} page */
  read(page) {
    return this.state.pages[page] ?? refuse("not-found");
  }

  /** Reports whether the recording existed. It deletes the room, because only that removes the earlier commits from the store. */
  erase() {
    const { summary } = this.state;
    if (!summary) return false;
    this.post(Catalog, hourOf(summary.startedAt)).remove(this.id, summary.startedAt);
    this.post(Archive, this.id).markErased(summary.expiresAt + DAY_MS); // unsent entries can be that much newer
    this.delete();
    return true;
  }

  /** Leaves a marker, because the recorded room may send its data again. @param {number} until */
  markErased(until) {
    if (this.erase()) return; // that has happened already
    this.state.isErased = true;
    this.alarmAt = until;
  }

  alarm() {
    this.delete();
  }
}

/** Lists the recordings that began in one hour. The catalog without an ID lists the hours. */
class Catalog extends Hidden {
  state = { groups: /** @type {Record<number, Record<string, Listing>>} */ ({}), until: 0, functions: /** @type {string[]} */ ([]) };

  /** @param {Listing} listing */
  add(listing) {
    const { state } = this, { id, startedAt, until } = listing, group = groupOf(startedAt);
    state.groups[group] ??= {};
    state.groups[group][id] = listing;
    this.alarmAt = Math.min(this.alarmAt ?? until, until);

    const added = listing.functions.filter((name) => !state.functions.includes(name));
    if (!this.id || until <= state.until && !added.length) return;
    state.until = Math.max(state.until, until);
    state.functions.push(...added);
    this.post(Catalog).add({ id: this.id, startedAt: Number(this.id) * HOUR_MS, until: state.until, functions: state.functions });
  }

  /** @param {string} id @param {number} startedAt */
  remove(id, startedAt) {
    const { groups } = this.state, group = groupOf(startedAt);
    delete groups[group]?.[id];
    if (!Object.keys(groups[group] ?? {}).length) delete groups[group];
    if (!Object.keys(groups).length) this.delete();
  }

  /** Returns the IDs that match, newest first. @param {Filter} filter */
  find({ kind, room, user, name, function: called, before = Infinity, limit }) {
    const matches = (/** @type {Listing} */ each) => each.startedAt < before
      && (!kind || splitName(each.room ?? "").kind === kind)
      && (!room || each.room === room || each.room?.endsWith(`:${room}`))
      && (!user || each.users?.includes(user))
      && (!name || each.names?.some((own) => own.toLowerCase().includes(name.toLowerCase())))
      && (!called || each.functions.includes(called));
    const ids = [];
    for (const each of this.#listings()) if (matches(each) && ids.push(each.id) === limit) break;
    return ids;
  }

  functions() {
    return [...new Set([...this.#listings()].flatMap(({ functions }) => functions))];
  }

  alarm() {
    const { groups } = this.state, now = Date.now();
    let next = Infinity;
    for (const { id, startedAt, until } of this.#listings()) {
      if (until <= now) delete groups[groupOf(startedAt)][id];
      else next = Math.min(next, until);
    }
    for (const [key, group] of Object.entries(groups)) if (!Object.keys(group).length) delete groups[Number(key)];
    if (next < Infinity) this.alarmAt = next;
    else this.delete();
  }

  /** Yields the newest first. Integer keys are in ascending order. */
  * #listings() {
    for (const group of Object.values(this.state.groups).reverse()) yield* Object.values(group).sort((a, b) => b.startedAt - a.startedAt);
  }
}

export const recordingRooms = { [ARCHIVE]: Archive, [CATALOG]: Catalog };
