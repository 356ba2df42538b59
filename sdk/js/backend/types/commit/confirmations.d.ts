/** @import { RoomState } from "../room/room.js" */
import type { RoomState } from "../room/room.js";
/** The pending calls of `room.committed`. Each call resolves after a commit, or when the room ends. */
export declare class Confirmations {
    #private;
    /** @param {RoomState} room */
    constructor(room: RoomState);
    /** @returns {Promise<boolean>} */
    add(): Promise<boolean>;
    /** Resolves the pending calls with false. Call it after the room's last commit. */
    end(): void;
}
