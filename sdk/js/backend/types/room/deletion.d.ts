import type { RoomState } from "./room.js";
import type { Router } from "../router.js";
/** Reports whether a deleted room must not linger, because somebody waits for its release. @param {RoomState} room @param {Router} router */
export declare function mustLeave({ uplink, requests, sessions }: RoomState, { stopping }: Router): boolean;
/** Closes the players of a deleted room. Sessions that were never in the room go to its successor. sdk/deletion.go is its twin. */
export declare class Deletion {
    #private;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    closeSessions(): void;
    /** Keeps a room that was deleted just after its load, and closes the players who still arrive. It delays no one else. */
    closeLateSessions(): Promise<void>;
}
