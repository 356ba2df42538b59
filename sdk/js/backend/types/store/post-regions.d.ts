import type { StoredOutbox } from "../posts/posts.js";
import type { Message } from "./store.js";
/** @param {StoredOutbox} [outbox] @returns {Message[]} */
export declare function encodePostRegions(outbox?: StoredOutbox): Message[];
/**
 * Sets the regions of a decoded outbox's posts, and returns the real failed messages. An older SDK copies the entries into its own commits,
 * so some may belong to posts that were already sent.
 * @param {Message[]} failed @param {StoredOutbox} [outbox]
 */
export declare function cutPostRegions(failed: Message[], outbox?: StoredOutbox): Message[];
