export type SeatOptions = {
    /**
     * the milliseconds after which a search that is alone in its region joins a room in another. It is
     * 10,000 by default, and at most 20,000. Infinity keeps the regions apart
     */
    otherRegionsAfter?: number;
};
/** The seats of a room, as `seats` returns them. */
export declare class Seats {
    /** How many users the room admits at a time. @readonly */
    readonly count: number;
    /** The key that was passed to `match` or `invite`, such as a game mode, or "". A client chooses it, so check it in `join`. @readonly */
    readonly key: string;
    /** Whether `match` never offers the room, because its ID is from `invite` or the game has chosen it. @readonly */
    readonly isPrivate: boolean;
    /** As in `SeatOptions`. @readonly */
    readonly otherRegionsAfter: number;
    /** @param {number} count @param {SeatOptions} [options] */
    constructor(count: number, options?: SeatOptions);
    /** Whether the room admits new players while it has a free seat. */
    get isOpen(): boolean;
    /**
     * Refuses new players with "closed". The users who are online now keep their seats, and can leave and return.
     * @param {readonly string[]} [users] get seats too, as when `create` names a match's players. It throws if there are too few
     */
    close(users?: readonly string[]): void;
    /** Admits new players again, and frees the seats of the users who are offline. */
    open(): void;
    /**
     * Returns the users who have searched together with a user, including that user. It is complete from the first member's `join` on.
     * @param {string} user
     * @returns {readonly string[]}
     */
    partyOf(user: string): readonly string[];
}
/**
 * Limits a room to `count` users. Further users are refused with "full". Unless the class has `create`, clients can find its rooms with
 * `match()` and open them with `invite()`. Assign it to a field, as in `seats = seats(16)`.
 * @param {number} count @param {SeatOptions} [options]
 */
export declare function seats(count: number, options?: SeatOptions): Seats;
