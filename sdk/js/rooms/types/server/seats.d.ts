/** The seats of a room, as `seats` returns them. */
export declare class Seats {
    /** How many users the room admits at a time. @readonly */
    count: number;
    /** The key that was passed to `match`, such as a game mode, or "". A client chooses it, so check it in `join`. @readonly */
    key: string;
    /** @param {number} count */
    constructor(count: number);
    /** Whether the room admits new players while it has a free seat. */
    get isOpen(): boolean;
    /** Refuses new players with "closed". The users who are online now keep their seats, and can leave and return. */
    close(): void;
    /** Admits new players again, and frees the seats of the users who are offline. */
    open(): void;
}
/**
 * Limits a room to `count` users, and lets clients find it with `match()`. Further users are refused with "full". Assign it to a field, as in
 * `seats = seats(16)`.
 * @param {number} count
 */
export declare function seats(count: number): Seats;
