import { setTimeout as sleep } from "node:timers/promises";
import { Outbox } from "../posts/outbox.js";
import { FencedError } from "../store/store.js";
/** @import { Log } from "../backend.js" */
/** @import { RoomState } from "./room.js" */

/** The number of attempts and the pause between them, which limit how long a discarded room waits for its store. */
const ATTEMPTS = 3, PAUSE_MS = 1000;

/**
 * Deletes a room whose creation has failed from the store, and drops its posts. Even a commit that has thrown may have stored it. It
 * tries up to ATTEMPTS times, and logs a warning instead of throwing if the deletion fails.
 * @param {RoomState} room @param {Log} log
 */
export async function discard({ stored, commits, label }, log) {
  if (!stored || !commits) return;
  stored.closed = true;
  stored.outbox = new Outbox(); // the posts of a room that has never existed

  for (let attempt = 1; stored.writer.opened; attempt++) {
    try {
      return await commits.delete();
    } catch (error) {
      if (attempt === ATTEMPTS || error instanceof FencedError) return log.warn(`trunkline: cannot delete room ${label}, whose creation has failed: ${error}`);
      await sleep(PAUSE_MS);
    }
  }
}
