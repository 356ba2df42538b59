import type { Log } from "../backend.js";
import type { RoomState } from "./room.js";
/**
 * Deletes a room whose creation has failed from the store, and drops its posts. Even a commit that has thrown may have stored it. It
 * tries up to ATTEMPTS times, and logs a warning instead of throwing if the deletion fails.
 * @param {RoomState} room @param {Log} log
 */
export declare function discard({ stored, commits, label }: RoomState, log: Log): Promise<void>;
