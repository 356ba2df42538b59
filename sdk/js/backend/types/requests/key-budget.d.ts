export type Entry = {
    bytes: Buffer;
    caller: string;
    time: number;
};
export declare const unixTime: () => number;
/** @param {Entry} entry */
export declare const isRecent: ({ time }: Entry) => boolean;
/** Sums the costs of a room's keyed requests for each caller, against a limit on entries or on bytes, and chooses which one to evict. */
export declare class KeyBudget {
    #private;
    /**
     * The total cost may exceed `limit` up to `ceiling` while all entries are recent, unless `ceiling` is 0. A caller's share is the cost of
     * its entries. One whose share is at most `floor` is singled out for eviction only while the total exceeds the ceiling.
     * @param {{ limit: number, floor: number, ceiling: number }} bounds
     */
    constructor(bounds: {
        limit: number;
        floor: number;
        ceiling: number;
    });
    /** @param {Entry} entry @param {number} cost */
    add(entry: Entry, cost: number): void;
    /** @param {Entry} entry */
    remove(entry: Entry): void;
    /**
     * Returns the keyed request to evict: the oldest one, or the oldest of the caller with the largest share if that share is too large. It
     * returns undefined if the total is within the limit, or if all entries are recent, fit under the ceiling, and no share is too large.
     */
    loser(): Entry | undefined;
}
