import { setTimeout as sleep } from "node:timers/promises";
import { Cleaner } from "./cleaner.js";
import { listAndPeek } from "../store/peek.js";
import { FencedError, alongside, assumeChecked, folderName, isStored, openListed, openStore } from "../store/store.js";
/** @import { StoreMonitor } from "./monitor.js" */
/** @import { NewState, Remains, State, Writer } from "../store/store.js" */

/**
 * A load is abandoned if MIN_OPEN_ATTEMPTS tries in a row fail while the store's health checks pass, because the fault is then
 * specific to the room. While those checks fail, the load keeps trying, up to MAX_OPEN_ATTEMPTS, which outlasts a database failover.
 */
const MIN_OPEN_ATTEMPTS = 3, MAX_OPEN_ATTEMPTS = 60, OPEN_PAUSE_MS = 1000;

/** Makes a room's calls to the store, which open, commit and delete it, one write at a time. */
export class RoomWriter {
  /** Whether another backend has opened or stored the room, so that no write of this one can succeed any more. */
  fenced = false;
  #bucket;
  #id;
  #epoch;
  /** The store's writer. For a room that is not in the store, it is undefined until the first commit. @type {Writer | undefined} */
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

  /**
   * For a room without content, whether it may have had some. That takes a seal, a state and a tombstone before this writer's seal.
   * Fewer records are left by crashes during the first commit.
   */
  get mayBeDeleted() {
    return this.opensSinceCommit > 3;
  }

  get opensSinceCommit() {
    return this.#writer?.opensSinceCommit ?? 0;
  }

  /**
   * Confirms the store's ID and generation, fences the room's earlier backends, and returns its state. For a room that the store lacks,
   * it writes nothing and returns an empty state: any client can make up a room, so it gets a folder only at the first commit.
   * @returns {Promise<State>}
   */
  async open() {
    const listing = await alongside(this.#bucket.confirmLoad(this.#id), listAndPeek(this.#bucket, folderName(this.#id)));
    if (!isStored(listing.files)) return {};

    const { writer, state } = await openListed(this.cleaner, this.#id, this.#epoch, { listing });
    this.#bucket.remember(this.#id, this.#epoch);
    this.#writer = writer;
    return state;
  }

  /**
   * Calls `open` for a room whose clients are waiting. It retries a failure of the bucket every second, up to
   * MAX_OPEN_ATTEMPTS tries. The store may be failing for all backends, and a refusal would disconnect the clients.
   * If another backend works, the node moves the room once this one reports FAILED.
   * @param {AbortSignal} signal aborts when the room leaves
   */
  async openWithRetries(signal) {
    const bucket = this.#bucket;
    let failuresWhileHealthy = 0;
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.open();
      } catch (error) {
        failuresWhileHealthy = bucket.health ? 0 : failuresWhileHealthy + 1;
        if (!bucket.hasThrown(error) || failuresWhileHealthy === MIN_OPEN_ATTEMPTS || attempt === MAX_OPEN_ATTEMPTS) throw error;
        await sleep(OPEN_PAUSE_MS, undefined, { signal }).catch(() => Promise.reject(error));
      }
    }
  }

  /** Fences the earlier backends of a room that the store lacks, which its first commit would do otherwise. */
  seal() {
    return this.#write(async () => {});
  }

  /** @param {NewState} state */
  commit(state) {
    return this.#write((writer) => writer.commit(state));
  }

  /**
   * Replaces the room in the store with a tombstone that keeps the given keys and posts, and opens the room again if an earlier tombstone
   * has other posts. It resolves only when the room's other files are gone, because they contain the room's data.
   * @param {Remains} remains
   */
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

  /**
   * Opens a deleted room again, and returns the new writer, or throws a FencedError if the room has content again. Each further tombstone
   * needs a new writer, because a deletion removes the writer's seal, the record that fences earlier backends.
   */
  async #reopen() {
    const { writer, state } = await openStore(this.cleaner, this.#id, this.#epoch);
    if (state.content) throw new FencedError(folderName(this.#id));
    return writer;
  }

  async #createFolder() {
    const listing = this.#triedFolder ? undefined : { files: [] };
    this.#triedFolder = true;

    const confirm = (/** @type {Buffer | undefined} */ storeID) => this.#bucket.confirmNewRoom(this.#id, storeID);
    const { writer, state } = await openListed(this.cleaner, this.#id, this.#epoch, { listing, confirm });
    this.#bucket.remember(this.#id, this.#epoch);

    if (!state.content && !state.outbox && !state.senders) return writer;
    this.fenced = true; // the next load finds that state
    throw new Error("another backend has stored the room while this one loaded it");
  }
}
