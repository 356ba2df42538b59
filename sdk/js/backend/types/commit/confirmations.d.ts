/** @import { RoomState } from "../room/room.js" */
import type { RoomState } from "../room/room.js";
/** The open calls of `room.committed`. Each ends with a commit, or with the room. */
export declare class Confirmations {
    #private;
    /** @param {RoomState} room */
    constructor(room: RoomState);
    /** @returns {Promise<boolean>} */
    add(): Promise<boolean>;
    /** Call it after the room's last commit. */
    end(): void;
}
