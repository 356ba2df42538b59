import type { RoomState } from "../room/room.js";
/** The pending calls of `room.committed`. Each asks for a commit, and resolves with whether the store has the room's changes. */
export declare class Confirmations {
    #private;
    /** @param {RoomState} room */
    constructor(room: RoomState);
    /** @param {boolean} isLazy @returns {Promise<boolean>} */
    add(isLazy: boolean): Promise<boolean>;
    /** Resolves the pending calls of `room.committed`, and all later ones, with false. Call it after the room's last commit. */
    end(): void;
}
