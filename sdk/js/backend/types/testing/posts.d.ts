import type { Room } from "../api.js";
import type { Journal } from "./journal.js";
/** Knows whether a test's app has unsent posts, in a loaded room or in the store. It outlives the backends. */
export declare class PostWatch {
    #private;
    /** The rooms of the running backend that the user's code has seen. @type {Set<Room>} */
    rooms: Set<Room>;
    /** Notes whether a file that a backend has just created leaves its room with unsent posts. @param {string} folder @param {string} name @param {Buffer} data */
    created(folder: string, name: string, data: Buffer): void;
    /** Commits the rooms that have posts, until no post is left. @param {Journal} journal */
    settle(journal: Journal): Promise<void>;
}
