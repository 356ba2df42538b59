import { setTimeout as sleep } from "node:timers/promises";
import { Cleaner } from "./cleaner.js";
import { OpeningBucket } from "./opening.js";
import { FencedError, assumeChecked, folderName, isStored, openStore } from "../store/store.js";
/** @import { StoreMonitor } from "./monitor.js" */
/** @import { Remains, State, Writer } from "../store/store.js" */

/**
 * A load tries to open the room at least MIN_OPEN_ATTEMPTS times, by when the store's checks have shown whether the fault is
 * the room's.
 * It goes on while they fail, up to MAX_OPEN_ATTEMPTS.
 */
const MIN_OPEN_ATTEMPTS = 3, MAX_OPEN_ATTEMPTS = 30, OPEN_PAUSE_MS = 1000;

/** Makes a room's calls to the store, one write at a time. */
export class RoomWriter {
  /** Whether no write can succeed any more. */
  fenced = false;
  #bucket;
  #id;
  #epoch;
  /** It is undefined until the first commit of a room that the store does not have. @type {Writer | undefined} */
  #writer;
  /** Whether `#createFolder` has run, so that the folder may not be as empty as `open` has found it. */
  #triedFolder = false;

  /** @param {StoreMonitor} bucket @param {string} id @param {bigint} epoch */
  constructor(bucket, id, epoch) {
    this.#bucket = bucket;
    this.#id = id;
    this.#epoch = epoch;
    this.cleaner = new Cleaner(bucket);
    assumeChecked(this.cleaner);
  }

  /** Whether the room has a folder in the store. */
  get opened() {
    return Boolean(this.#writer);
  }

  get opensSinceCommit() {
    return this.#writer?.opensSinceCommit ?? 0;
  }

  /**
   * Fences the room's earlier backends, and returns its state. Any client can make up a room, so the store gets a folder only at the
   * first commit.
   * @returns {Promise<State>}
   */
  async open() {
    const bucket = new OpeningBucket(this.cleaner, () => this.#bucket.confirmID(this.#id));
    if (!await isStored(bucket, this.#id)) return {};
    bucket.confirm = undefined;
    bucket.repeatsListing = true;
    const { writer, state } = await openStore(bucket, this.#id, this.#epoch);
    this.#bucket.remember(this.#id, this.#epoch);
    this.#writer = writer;
    return state;
  }

  /**
   * Is `open` for a room whose clients wait. If the store fails only now, it may be failing for all backends, and a refusal would
   * disconnect them. If another backend works, the node takes the room once this one has failed.
   * @param {AbortSignal} signal aborts when the room leaves
   */
  async openWithRetries(signal) {
    const bucket = this.#bucket, wasHealthy = !bucket.health;
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.open();
      } catch (error) {
        const mayPass = attempt < MIN_OPEN_ATTEMPTS || attempt < MAX_OPEN_ATTEMPTS && bucket.health;
        if (!bucket.hasThrown(error) || !wasHealthy || !mayPass) throw error;
        await sleep(OPEN_PAUSE_MS, undefined, { signal }).catch(() => Promise.reject(error));
      }
    }
  }

  /** @param {State} state */
  commit(state) {
    return this.#write((writer) => writer.commit(state));
  }

  /** Resolves when the room's files are gone, because they contain its data. @param {Remains} remains */
  async delete({ requests, ...posts }) {
    await this.#write(async (writer) => {
      await writer.delete(requests, posts);
      if (writer.remains?.outbox === posts.outbox) return;
      this.#writer = await this.#reopen();
      await this.#writer.delete(requests, posts);
    });
    await this.cleaner.drain();
  }

  /** @param {(writer: Writer) => Promise<void>} change */
  async #write(change) {
    try {
      this.#writer ??= await this.#createFolder();
      await change(this.#writer);
    } catch (error) {
      this.fenced ||= error instanceof FencedError;
      throw error;
    }
  }

  /** A deletion removes the writer's seal, so another tombstone needs another writer. */
  async #reopen() {
    const { writer, state } = await openStore(this.cleaner, this.#id, this.#epoch);
    if (state.content) throw new FencedError(folderName(this.#id));
    return writer;
  }

  async #createFolder() {
    const bucket = new OpeningBucket(this.cleaner, () => this.#bucket.confirmNewRoom(this.#id));
    bucket.repeatsListing = !this.#triedFolder;
    this.#triedFolder = true;
    const { writer, state } = await openStore(bucket, this.#id, this.#epoch);
    bucket.confirm = undefined;
    this.#bucket.remember(this.#id, this.#epoch);
    if (!state.content && !state.outbox && !state.senders) return writer;
    this.fenced = true; // the next load finds that state
    throw new Error("another backend has stored the room while this one loaded it");
  }
}
