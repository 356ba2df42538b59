import { setTimeout as sleep } from "node:timers/promises";
import { CloseError } from "../checks.js";
/** @import { RoomState } from "./room.js" */
/** @import { Router } from "../router.js" */

const ROOM_NOT_FOUND = 4000;
/** How long after a room's load its players may still be arriving from other nodes, and how often the room looks for them. */
const ARRIVAL_MS = 1000, CHECK_MS = 20;

/**
 * Reports whether a leaving room must not linger: its uplink has ended, the backend stops, or a request or an open session waits for it.
 * @param {RoomState} room @param {Router} router
 */
export function mustLeave({ uplink, requests, sessions }, { stopping }) {
  return uplink.ended || stopping || requests.hasCaller || [...sessions.byKey.values()].some((session) => !session.closed);
}

/** Closes a deleted room's sessions. Those that never joined go to the room's successor. sdk/deletion.go is the Go counterpart. */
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
    // Close the sessions that had joined, and the resumed ones if the room was stored. A room that was not stored is the successor of a
    // deleted one, whose passed-on sessions also count as resumed but must stay.
    const { sessions, wasStored } = this.#room;
    const returning = [...sessions.byKey.values()].filter((session) => wasStored && session.resumed && !sessions.rejected.has(session.key));
    for (const session of [...this.#present, ...returning]) sessions.closeSession(session, new CloseError(ROOM_NOT_FOUND, "Room deleted"));
  }

  /**
   * Closes the deleted room's sessions. If the room was stored, it goes on closing returning sessions until ARRIVAL_MS after the load, but
   * stops once `mustLeave` holds.
   */
  async closeLateSessions() {
    const room = this.#room;
    this.closeSessions();
    while (room.wasStored && performance.now() - room.acceptedAt < ARRIVAL_MS && !mustLeave(room, this.#router)) {
      await sleep(CHECK_MS);
      this.closeSessions();
    }
  }
}
