import type { RoomState } from "./room.js";
import type { Router } from "../router.js";
/**
 * Reports whether a leaving room must not linger: its uplink has ended, the backend stops, or a request or an open session waits for it.
 * @param {RoomState} room @param {Router} router
 */
export declare function mustLeave({ uplink, requests, sessions }: RoomState, { stopping }: Router): boolean;
/** Closes a deleted room's sessions. Those that never joined go to the room's successor. sdk/deletion.go is the Go counterpart. */
export declare class Deletion {
    #private;
    /** @param {RoomState} room @param {Router} router */
    constructor(room: RoomState, router: Router);
    closeSessions(): void;
    /**
     * Closes the deleted room's sessions. If the room was stored, it goes on closing returning sessions until ARRIVAL_MS after the load, but
     * stops once `mustLeave` holds.
     */
    closeLateSessions(): Promise<void>;
}
