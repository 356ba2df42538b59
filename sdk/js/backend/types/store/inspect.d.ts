import type { Alarm } from "./record.js";
import type { Bucket } from "./store.js";
export type RoomSnapshot = {
    id: string;
    /**
     * absent if the store does not have it
     */
    name?: string;
    /**
     * that of the last backend that has opened the room
     */
    epoch: bigint;
    /**
     * absent if the room is deleted or has no commit yet
     */
    content?: Buffer;
    alarm?: Alarm;
    /**
     * absent if the room has none
     */
    kind?: string;
    /**
     * the number of posts that no target has confirmed yet, if any. A deleted room may have some
     */
    unsentPosts?: number;
    /**
     * the number of failed posts that the room keeps for an operator, if any. A deleted room may have some
     */
    deadLetters?: number;
    deleted: boolean;
};
/** Reports whether a text is a room's ID in canonical form. Any other text is a name. @param {string} text */
export declare const isId: (text: string) => boolean;
/**
 * Returns the IDs of a store's rooms in ascending order, including the deleted ones. It only reads. It throws if the bucket has no method
 * `folders`, or does not contain a store.
 * @param {Bucket} bucket @returns {Promise<string[]>}
 */
export declare function listRooms(bucket: Bucket): Promise<string[]>;
/**
 * Returns the last commit of a room, or undefined if no backend has stored the room. It only reads, so the room's
 * backend may go on committing meanwhile. An ID works with any bucket. For a name, it searches all rooms of `listRooms`, and throws if
 * several have that name. A deleted room has `deleted` set, and no content. It throws if the room's last commit is missing from the store.
 * @param {Bucket} bucket @param {string} nameOrId @returns {Promise<RoomSnapshot | undefined>}
 */
export declare function readRoom(bucket: Bucket, nameOrId: string): Promise<RoomSnapshot | undefined>;
