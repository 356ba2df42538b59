import type { Log } from "../backend.js";
import type { RoomState } from "./room.js";
/**
 * Deletes a room whose creation has failed. Even a commit that has thrown may have stored it.
 * @param {RoomState} room @param {Log} log
 */
export declare function discard({ stored, commits, label }: RoomState, log: Log): Promise<void>;
