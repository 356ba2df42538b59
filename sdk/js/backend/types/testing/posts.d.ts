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
     * Runs the creation of a file, and notes the posts of a new state or tombstone.
     * @param {string} folder @param {string} name @param {Buffer} data @param {() => Promise<boolean>} create
     */
    watch(folder: string, name: string, data: Buffer, create: () => Promise<boolean>): Promise<boolean>;
    /**
     * Waits until neither a loaded room nor the store has an unsent post, within the journal's timeout. Meanwhile it keeps hurrying the
     * commits of the rooms that have posts.
     * @param {Journal} journal
     */
    settle(journal: Journal): Promise<void>;
}
