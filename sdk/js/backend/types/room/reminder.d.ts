import type { Frame } from "../codec.js";
import type { Log } from "../backend.js";
import type { RoomState } from "./room.js";
/** @import { Frame } from "../codec.js" */
/** @import { Log } from "../backend.js" */
/** @import { RoomState } from "./room.js" */
/** The kinds of Alarm frames. */
export declare const PIN = 1, REPORT = 2, REST = 3, REFUSED = 4, DELETED = 5, RETRY = 6;
/**
 * The backend's side of a room's reminder, with which the cluster loads the room for its alarm or its unsent posts. While the store has
 * either, the cluster must have a reminder that is due no later. A pinned reminder is due at once, so it covers every alarm and post of
 * a loaded room.
 */
export declare class Reminder {
    #private;
    /** Whether a node has sent the room a wake, which proves that the cluster has a reminder. */
    woken: boolean;
    /** @param {RoomState} room @param {Log} log */
    constructor(room: RoomState, log: Log);
    /** Whether the room has needed a reminder since it was loaded. */
    get asked(): boolean;
    /** Whether the cluster may have a reminder. */
    get exists(): boolean;
    /** Whether the store has an alarm or posts for which the cluster may never load the room again. */
    get missing(): boolean;
    /** Resolves when the room may commit a new alarm or post, and rejects if the room is evicted first. Only the commit in flight may call it. */
    pin(): Promise<void>;
    /** Records the alarm that the store has, after a load or a commit. */
    stored(time?: number): void;
    /** Handles the node's answer to a pin. @param {Required<Frame>} frame */
    receive({ size: kind, payload }: Required<Frame>): void;
    /** Repeats on a new tunnel what the old one may have lost: an unconfirmed request to pin the reminder, and the alarm's time. */
    resume(): void;
    /** Tells the node that the release which follows ends a deleted room. */
    reportDeletion(): void;
    /**
     * Tells the node when the reminder must load the room again, for its committed alarm and posts. The room's release must follow directly,
     * and the result of every commit must be known.
     */
    rest(): void;
    stop(): void;
    /** Asks the node to pin the room's reminder, which makes it due at once. It does nothing if the room has already asked. */
    require(): void;
}
