import type { RoomState } from "../room/room.js";
import type { Router } from "../router.js";
import type { SessionState } from "./session.js";
import type { State } from "../store/store.js";
/**
 * Calls the handler `rejoined` when the players of a loaded room have returned. For that, each commit lists the connected players.
 * It does nothing without the handler. sdk/rejoins.go is its twin.
 */
export declare class Rejoins {
    #private;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    /** Takes the players from the room's last commit. A room without a commit has none. @param {State} state */
    expect({ content, connected }: State): void;
    /** Starts to wait for a loaded room's players, for at most `rejoinWait`. Call it when the room is accepted. @param {boolean} loaded */
    start(loaded: boolean): void;
    stop(): void;
    /** Counts a player as returned, and queues `rejoined` after the last one. Call it after a session's `join`. @param {SessionState} session */
    joined(session: SessionState): void;
    /** Makes the next commit store the list of connected players. Call it when a session has connected or disconnected. */
    changed(): void;
    /** Returns the list for a checkpoint, with the players who are still expected. */
    connected(): string[] | undefined;
}
