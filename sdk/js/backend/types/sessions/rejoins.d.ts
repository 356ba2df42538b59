import type { RoomState } from "../room/room.js";
import type { Router } from "../router.js";
import type { SessionState } from "./session.js";
import type { NewState } from "../store/store.js";
/**
 * Calls the handler `rejoined` once, when the players of a loaded room have returned or `rejoinWait` has passed. For that, each commit
 * lists the connected players. It does nothing without the handler. sdk/rejoins.go is its twin.
 */
export declare class Rejoins {
    #private;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    /**
     * Sets the players to wait for to those that the room's last commit lists as connected. A room without a commit has none, and a commit
     * without that list leaves them unknown.
     * @param {NewState} state
     */
    expect({ content, connected }: NewState): void;
    /**
     * Starts a timer that queues `rejoined` after `rejoinWait`, or queues it at once if no player is missing. Call it when the room is
     * accepted. It does nothing, and `rejoined` never runs, if `loaded` is false or the room lacks that handler.
     * @param {boolean} loaded
     */
    start(loaded: boolean): void;
    stop(): void;
    /** Counts a player as returned, and queues `rejoined` after the last one. Call it after a session's `join`. @param {SessionState} session */
    joined(session: SessionState): void;
    /** Marks a room with the handler `rejoined` as changed, so that a commit lists its players. Call it after a connect or a disconnect. */
    changed(): void;
    /**
     * Returns the sorted IDs of the players who are connected or still expected, for a checkpoint. It returns undefined without the handler
     * `rejoined`, and while the room waits for earlier players that it does not know.
     */
    connected(): string[] | undefined;
}
