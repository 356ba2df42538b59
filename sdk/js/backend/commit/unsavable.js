import { MAX_RECORD } from "../store/record.js";
import { CAUSES } from "../room/stalls.js";
/** @import { RoomState, Task } from "../room/room.js" */
/** @import { Router } from "../router.js" */

/** @typedef {{ name: string, skip: () => void }} Input a message, join or request, and how to keep it from the reloaded room */
/** @typedef {Map<string, number>} Candidates each client's last message that may have made `save` fail */

/** How long a reloaded room looks for the input that makes `save` fail. Its clients resend their messages at once. */
const SEARCH_MS = 10_000;
/** How long a backend remembers its failure to save a room, which may try other backends before it returns. */
const MEMORY_MS = 60_000;

/**
 * Finds the input (a message, join or request) that makes `save` fail. A commit covers many inputs, so a room that was reloaded after
 * such a failure calls `save` before and after each one. An input is the cause if `save` succeeded just before it, and never again until
 * the room is abandoned. sdk/unsavable.go is the Go counterpart.
 */
export class UnsavableSearch {
  /** Whether the last result of `save` exceeded the size limit. */
  isTooLarge = false;
  #room;
  #router;
  /** The messages that may have made `save` fail before this load, or undefined if no search has begun. @type {Candidates | undefined} */
  #candidates;
  /** The candidates for the room's next load, or undefined unless the last `save` has failed. @type {Candidates | undefined} */
  #next;
  #timing = false;
  /** The input that followed the last successful `save`. The next successful `save` clears it. @type {Input | undefined} */
  #cause;

  /** @param {RoomState} room @param {Router} router */
  constructor(room, router) {
    this.#room = room;
    this.#router = router;
  }

  /** Whether the search for the input that makes `save` fail is running, so that the room must pass its joins and requests to `watch`. */
  get on() {
    return this.#candidates !== undefined && !this.#cause && performance.now() - this.#room.acceptedAt < SEARCH_MS;
  }

  /** Whether the last call of `save` has thrown, or has returned something that no store takes. */
  get hasFailed() {
    return this.#next !== undefined;
  }

  /**
   * Whether a reliable message may be the one that makes `save` fail, so that the room must pass it to `watch`. That is so while the
   * search runs, for the client's messages up to the last one that the room had handled when `save` failed.
   * @param {string} client @param {number} seq
   */
  watches(client, seq) {
    return this.on && seq <= (this.#candidates?.get(client) ?? 0);
  }

  /**
   * Begins the search for the input that makes `save` fail, and logs a warning, if this backend has recently failed to save the room.
   * Another backend's failure starts no search, because a bad deploy may have caused it.
   */
  start() {
    const { unsavableRooms, log } = this.#router, { id } = this.#room.api;
    this.#candidates = unsavableRooms.get(id);
    if (this.#candidates) log.warn(`trunkline: room ${this.#room.label} could not be saved, so save runs around each message for ${SEARCH_MS / 1000} s`);
  }

  /**
   * Runs an input's task between two calls of `save`, and keeps the input as the suspected cause if only the first call succeeds. Only a
   * task of the room may call it.
   * @param {Task} task @param {Input} input
   */
  async watch(task, input) {
    const room = this.#room;
    void this.#timeInbox();

    room.stored?.changed(); // an earlier checkpoint would not show that `save` works now
    const before = await room.stored?.tryCheckpoint();
    if (before) this.#cause = input;

    await room.awaitLease();
    await task();

    if (!this.#cause) return;
    const after = await room.stored?.tryCheckpoint();
    if (after) this.#cause = undefined;
  }

  /**
   * Counts the time until the room has run its waiting tasks as a stall. It does nothing while an earlier call is still counting.
   */
  async #timeInbox() {
    if (this.#timing) return;
    this.#timing = true;
    await this.#router.stalls.during(this.#room, CAUSES.search, this.#room.idle());
    this.#timing = false;
  }

  /**
   * Throws if the result of `save` is too large for a store. Otherwise it clears the suspected input and the last failure, and returns that
   * result.
   * @template {{ length: number }} Content @param {Content} content
   */
  checkContent(content) {
    this.isTooLarge = content.length > MAX_RECORD;
    if (this.isTooLarge) throw new RangeError(`the result of save has ${content.length} bytes, and exceeds the limit of 64 MiB: save less content`);
    this.#cause = undefined;
    this.#next = undefined;
    return content;
  }

  /**
   * Marks `save` as failed, and returns the suspect messages, as a map from each client to the number of its last handled message. Further
   * failures in a row return the map of the first.
   */
  saveFailed() {
    const handled = this.#room.stored?.lastHandled ?? [];
    this.#next ??= new Map(Array.from(handled, ([client, seq]) => [client, Math.max(seq, this.#candidates?.get(client) ?? 0)]));
    return this.#next;
  }

  /**
   * Logs the input that has made `save` fail, if it is known, and marks it to be skipped. It keeps the candidates (the suspect messages)
   * for MEMORY_MS, for the room's next load on this backend. Call it after abandoning a room that cannot be saved.
   */
  gaveUp() {
    const { api } = this.#room, cause = this.#cause;
    this.#cause = undefined;
    if (cause) this.#router.log.error(`trunkline: skipping ${cause.name} in room ${this.#room.label}, because the room cannot be saved after it`);
    cause?.skip();

    const { unsavableRooms } = this.#router, { id } = api, candidates = this.saveFailed();
    unsavableRooms.set(id, candidates);
    setTimeout(() => {
      if (unsavableRooms.get(id) === candidates) unsavableRooms.delete(id);
    }, MEMORY_MS).unref();
  }
}
