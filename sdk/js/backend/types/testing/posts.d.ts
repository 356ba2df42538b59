import type { Room } from "../api.js";
import type { Post } from "../posts/posts.js";
import type { Journal } from "./journal.js";
/** Knows whether a test's app has unsent posts, in a loaded room or in the store. It outlives the backends. */
export declare class PostWatch {
    #private;
    /** The rooms of the running backend that the user's code has seen. @type {Set<Room>} */
    rooms: Set<Room>;
    /** Each post that has reached the store, once. @type {Post[]} */
    committed: Post[];
    /**
     * Decodes a record that a backend has just created, and adds its folder to `#folders` if it has unsent posts, or else removes the folder.
     * It ignores other files, and seals that only point to an earlier state.
     * @param {string} folder @param {string} name @param {Buffer} data
     */
    created(folder: string, name: string, data: Buffer): void;
    /**
     * Waits until neither a loaded room nor the store has an unsent post, within the journal's timeout. Meanwhile it keeps hurrying the
     * commits of the rooms that have posts.
     * @param {Journal} journal
     */
    settle(journal: Journal): Promise<void>;
}
