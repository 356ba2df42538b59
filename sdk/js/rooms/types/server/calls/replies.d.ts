/** @import { Reply } from "../../shared/protocol.js" */
import type { Reply } from "../../shared/protocol.js";
export type Kept = {
    page: string;
    reply: Reply;
    size: number;
};
export type Shelf = {
    seenAt: number;
    kept: Kept[];
    size: number;
};
export type SavedReplies = [user: string, seenAt: number, replies: [page: string, reply: Reply][]][];
/**
 * The replies to calls that pages have not confirmed yet, within size limits for each user. They are saved with the state, so that a page
 * gets them after a crash.
 */
export declare class Replies {
    #private;
    /** @param {SavedReplies} saved */
    constructor(saved: SavedReplies);
    /** @param {string} user @param {string} page @param {Reply} reply */
    add(user: string, page: string, reply: Reply): void;
    /** Drops a page's replies up to the confirmed number `settled`. @param {string} user @param {string} page @param {number} settled */
    confirm(user: string, page: string, settled: number): void;
    /** @param {string} user @param {string} page */
    of(user: string, page: string): Reply[];
    /** @param {string} user */
    noteDeparture(user: string): void;
    /**
     * Drops the replies of users who have been gone for over ten minutes, and returns the others in the form in which they are saved.
     * @param {readonly string[]} online @returns {SavedReplies}
     */
    save(online: readonly string[]): SavedReplies;
}
