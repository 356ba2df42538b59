import { hash } from "../requests/keyed.js";
/** @import { RoomState } from "../room/room.js" */
/** @import { Router } from "../router.js" */
/** @import { SessionState } from "./session.js" */
/** @import { NewState } from "../store/store.js" */

/**
 * Returns a player's ID, which is a hash of the session's user, because a user may return with another client. Without a user, it is a
 * hash of the client's ID.
 * @param {SessionState} session
 */
function playerOf({ key }) {
  const user = Buffer.from(key.slice(32)), client = user.length ? Buffer.alloc(16) : Buffer.from(key, "hex");
  return hash(user, client).toString("hex", 0, 8);
}

/**
 * Calls the handler `rejoined` once, when the players of a loaded room have returned or `rejoinWait` has passed. For that, each commit
 * lists the connected players. It does nothing without the handler. sdk/rejoins.go is its twin.
 */
export class Rejoins {
  #room;
  #router;
  /** The players who have yet to return, or undefined if the room's earlier players are unknown. @type {Set<string> | undefined} */
  #missing;
  #done = false;
  /** @type {NodeJS.Timeout | undefined} */
  #timer;

  /** @param {RoomState} room @param {Router} router */
  constructor(room, router) {
    this.#room = room;
    this.#router = router;
  }

  /**
   * Sets the players to wait for to those that the room's last commit lists as connected. A room without a commit has none, and a commit
   * without that list leaves them unknown.
   * @param {NewState} state
   */
  expect({ content, connected }) {
    if (this.#room.handlers.rejoined && (connected || !content)) this.#missing = new Set(connected);
  }

  /**
   * Starts a timer that queues `rejoined` after `rejoinWait`, or queues it at once if no player is missing. Call it when the room is
   * accepted. It does nothing, and `rejoined` never runs, if `loaded` is false or the room lacks that handler.
   * @param {boolean} loaded
   */
  start(loaded) {
    this.#done = !loaded || !this.#room.handlers.rejoined;
    if (this.#done) return;
    this.#timer = setTimeout(() => this.#queueFinish(), this.#router.limits.rejoinWait).unref();
    if (this.#missing?.size === 0) this.#queueFinish();
  }

  stop() {
    clearTimeout(this.#timer);
  }

  /** Counts a player as returned, and queues `rejoined` after the last one. Call it after a session's `join`. @param {SessionState} session */
  joined(session) {
    if (!this.#missing?.size) return;
    this.#missing.delete(playerOf(session));
    if (!this.#missing.size) this.#queueFinish();
  }

  /** Marks a room with the handler `rejoined` as changed, so that a commit lists its players. Call it after a connect or a disconnect. */
  changed() {
    if (this.#room.handlers.rejoined) this.#room.stored?.changed();
  }

  /**
   * Returns the sorted IDs of the players who are connected or still expected, for a checkpoint. It returns undefined without the handler
   * `rejoined`, and while the room waits for earlier players that it does not know.
   */
  connected() {
    if (!this.#room.handlers.rejoined || !this.#missing && !this.#done) return undefined;
    const players = new Set(this.#missing);
    for (const session of this.#room.sessions.present.values()) {
      session.player ??= playerOf(session);
      if (session.connected) players.add(session.player);
    }
    return [...players].sort();
  }

  /** Stops the timer, and queues a task that ends the wait and calls `rejoined` once, behind the joins that are already waiting. */
  #queueFinish() {
    const room = this.#room;
    this.stop();
    room.enqueue(async () => {
      if (room.trace.on && !this.#done) await room.trace.begin("do");
      if (this.#done || !room.runsHandlers) return;
      this.#done = true;
      this.#missing = undefined;
      await room.failures.run("rejoined", () => this.#room.handlers.rejoined?.(room.api));
    });
  }
}
