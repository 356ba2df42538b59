import { MAX_RECORD } from "./record.js";
/** @import { RoomState, Task } from "./room.js" */
/** @import { Router } from "./router.js" */
/** @import { Message, State } from "./store.js" */

/** @typedef {{ name: string, skip: () => void }} Suspect a message, join or request, and how to keep it from the reloaded room */

/** How long a reloaded room searches. Its clients resend their messages at once. */
const SEARCH_MS = 10_000;
/** An extra entry of the failed messages, where it matches no message. It asks the room's next backend to search. */
const MARK = { client: Buffer.from("unsavable change").toString("hex"), seq: 0 };

/** @param {Message} message */
const isMark = ({ client, seq }) => client === MARK.client && seq === MARK.seq;

/**
 * Finds the message, join or request that makes `save` fail. A commit covers many of them, so a room that was reloaded for that failure
 * calls `save` before and after each. One is guilty if `save` has worked just before it, and never again until the room gives up.
 * sdk/room_unsavable.go is its twin.
 */
export class UnsavableSearch {
  #room;
  #router;
  /** Whether the store has the mark, and `save` has not worked since the load. */
  #marked = false;
  #searches = false;
  /** @type {Suspect | undefined} */
  #suspect;

  /** @param {RoomState} room @param {Router} router */
  constructor(room, router) {
    this.#room = room;
    this.#router = router;
  }

  /** Whether the room must pass its messages, joins and requests to `watch`. */
  get on() {
    return this.#searches && !this.#suspect && performance.now() - this.#room.acceptedAt < SEARCH_MS;
  }

  /** Starts the search if a loaded state has the mark, and returns the state without it. @param {State} state @returns {State} */
  restore(state) {
    if (!state.failed?.some(isMark)) return state;
    this.#marked = this.#searches = true;
    this.#router.log.warn(`trunkline: room ${this.#room.api.id} could not be saved, so save runs around each message for ${SEARCH_MS / 1000} s`);
    return { ...state, failed: state.failed.filter((message) => !isMark(message)) };
  }

  /** Runs a task between two checkpoints. Only a task of the room may call it. @param {Task} task @param {Suspect} suspect */
  async watch(task, suspect) {
    const room = this.#room;
    room.stored?.markChanged(); // an earlier checkpoint would not show that `save` works now
    if (await room.stored?.tryCheckpoint()) this.#suspect = suspect;
    await room.awaitLease();
    await task();
    if (this.#suspect && await room.stored?.tryCheckpoint()) this.#suspect = undefined;
  }

  /** Takes each result of `save`, and throws if no store would. @param {Buffer} content */
  checkContent(content) {
    if (content.length > MAX_RECORD) throw new RangeError(`the result of save has ${content.length} bytes, and exceeds the limit of 64 MiB: save less content`);
    this.#marked = false;
    this.#suspect = undefined;
    return content;
  }

  /** Call it when the room has been abandoned because it cannot be saved. */
  gaveUp() {
    const { stored, api } = this.#room, suspect = this.#suspect;
    this.#suspect = undefined;
    if (suspect) this.#router.log.error(`trunkline: skipping ${suspect.name} in room ${api.id}, because the room cannot be saved after it`);
    suspect?.skip();
    if (!this.#marked) stored?.addFailed(MARK); // a needless commit would reset the backoff of a room that keeps failing
    this.#marked = true;
  }
}
