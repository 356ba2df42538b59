import type { RoomState } from "./room.js";
import type { Router } from "../router.js";
/** Reports whether a deleted room must not linger, because somebody waits for its release. @param {RoomState} room @param {Router} router */
export declare function mustLeave({ uplink, requests, sessions }: RoomState, { stopping }: Router): boolean;
/** Closes a deleted room's sessions. Those that never joined go to the room's successor. sdk/deletion.go is the Go counterpart. */
export declare class Deletion {
    #private;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    closeSessions(): void;
    /** Keeps a room that was deleted just after its load, to close the sessions that still arrive. It stops once anyone else waits. */
    closeLateSessions(): Promise<void>;
}
