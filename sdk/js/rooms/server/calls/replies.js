/** @import { Reply } from "../../shared/protocol.js" */

/** @typedef {{ page: string, reply: Reply, size: number }} Kept */
/**
 * One user's stored replies, and their size in bytes. `seenAt` is the time of the user's last call or departure.
 * @typedef {{ seenAt: number, kept: Kept[], size: number }} Shelf
 */
/** @typedef {[user: string, seenAt: number, replies: [page: string, reply: Reply][]][]} SavedReplies */

/** The size limit of one user's replies, in bytes. Beyond it, that user's oldest replies are dropped. */
const MAX_PER_USER = 64 << 10;
/** While all replies of a room together exceed MAX_PER_ROOM bytes, a user who calls keeps only the newest MAX_IN_FULL_ROOM bytes. */
const MAX_PER_ROOM = 1 << 20, MAX_IN_FULL_ROOM = 4 << 10;
/** How long the replies of a user who has left are kept. */
const KEEP_MS = 600_000;

/**
 * The replies to calls that pages have not confirmed yet, within size limits for each user. They are saved with the state, so that a page
 * gets them after a crash.
 */
export class Replies {
  /** The replies by user, so that no user can evict another's. @type {Map<string, Shelf>} */
  #shelves = new Map();
  #size = 0;

  /** @param {SavedReplies} saved */
  constructor(saved) {
    for (const [user, seenAt, replies] of saved) {
      const shelf = this.#shelfOf(user);
      shelf.seenAt = seenAt;
      for (const [page, reply] of replies) this.#keep(shelf, page, reply);
    }
  }

  /** @param {string} user @param {string} page @param {Reply} reply */
  add(user, page, reply) {
    const shelf = this.#shelfOf(user);
    shelf.seenAt = Date.now();
    this.#keep(shelf, page, reply);

    const limit = this.#size > MAX_PER_ROOM ? MAX_IN_FULL_ROOM : MAX_PER_USER;
    if (shelf.size > limit) this.#drop(user, () => shelf.size > limit);
  }

  /** Drops a page's replies up to the confirmed number `settled`. @param {string} user @param {string} page @param {number} settled */
  confirm(user, page, settled) {
    this.#drop(user, (kept) => kept.page === page && kept.reply.n <= settled);
  }

  /** @param {string} user @param {string} page */
  of(user, page) {
    return this.#shelves.get(user)?.kept.filter((kept) => kept.page === page).map(({ reply }) => reply) ?? [];
  }

  /** @param {string} user */
  noteDeparture(user) {
    const shelf = this.#shelves.get(user);
    if (shelf) shelf.seenAt = Date.now();
  }

  /**
   * Drops the replies of users who have been gone for over ten minutes, and returns the others in the form in which they are saved.
   * @param {readonly string[]} online @returns {SavedReplies}
   */
  save(online) {
    const oldest = Date.now() - KEEP_MS, present = new Set(online);
    for (const [user, { seenAt }] of this.#shelves) {
      if (seenAt < oldest && !present.has(user)) this.#drop(user, () => true);
    }
    return [...this.#shelves].map(([user, { seenAt, kept }]) => [user, seenAt, kept.map(({ page, reply }) => [page, reply])]);
  }

  /** @param {string} user */
  #shelfOf(user) {
    const shelf = this.#shelves.get(user) ?? { seenAt: 0, kept: [], size: 0 };
    this.#shelves.set(user, shelf);
    return shelf;
  }

  /** @param {Shelf} shelf @param {string} page @param {Reply} reply */
  #keep(shelf, page, reply) {
    const size = Buffer.byteLength(JSON.stringify([page, reply]));
    shelf.kept.push({ page, reply, size });
    shelf.size += size;
    this.#size += size;
  }

  /** @param {string} user @param {(kept: Kept) => boolean} mustGo is called for each of the user's replies, oldest first */
  #drop(user, mustGo) {
    const shelf = this.#shelves.get(user);
    if (!shelf) return;

    const rest = [];
    for (const kept of shelf.kept) {
      if (mustGo(kept)) {
        shelf.size -= kept.size;
        this.#size -= kept.size;
      } else {
        rest.push(kept);
      }
    }

    shelf.kept = rest;
    if (!rest.length) this.#shelves.delete(user);
  }
}
