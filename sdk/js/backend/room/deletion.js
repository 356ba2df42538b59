import { setTimeout as sleep } from "node:timers/promises";
import { CloseError } from "../checks.js";
/** @import { RoomState } from "./room.js" */
/** @import { Router } from "../router.js" */

const ROOM_NOT_FOUND = 4000;
/** How long after a room's load its players may still be arriving from other nodes, and how often the room looks for them. */
const ARRIVAL_MS = 1000, CHECK_MS = 20;

/** Reports whether a deleted room must not linger, because somebody waits for its release. @param {RoomState} room @param {Router} router */
export function mustLeave({ uplink, requests, sessions }, { stopping }) {
  return uplink.ended || stopping || requests.hasCaller || [...sessions.byKey.values()].some((session) => !session.closed);
}

/** Closes the players of a deleted room. Sessions that were never in the room go to its successor. sdk/deletion.go is its twin. */
export class Deletion {
  #room;
  #router;
  /** The sessions that had joined when the application asked for the deletion. */
  #present;

  /** @param {RoomState} room @param {Router} router */
  constructor(room, router) {
    this.#room = room;
    this.#router = router;
    this.#present = [...room.sessions.present.values()];
  }

  closeSessions() {
    // A session that a deleted room has left to its successor is resumed too, but the store does not have the room in which it arrives.
    const { sessions, wasStored } = this.#room, returning = [...sessions.byKey.values()].filter((session) => wasStored && session.resumed);
    for (const session of [...this.#present, ...returning]) sessions.closeSession(session, new CloseError(ROOM_NOT_FOUND, "Room deleted"));
  }

  /** Keeps a room that was deleted just after its load, and closes the players who still arrive. It delays no one else. */
  async closeLateSessions() {
    const room = this.#room;
    this.closeSessions();
    while (room.wasStored && performance.now() - room.acceptedAt < ARRIVAL_MS && !mustLeave(room, this.#router)) {
      await sleep(CHECK_MS);
      this.closeSessions();
    }
  }
}
