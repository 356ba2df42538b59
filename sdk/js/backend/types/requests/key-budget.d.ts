export type Entry = {
    bytes: Buffer;
    caller: string;
    time: number;
};
export declare const unixTime: () => number;
/** @param {Entry} entry */
export declare const isRecent: ({ time }: Entry) => boolean;
/** Shares the places or the bytes of a room's list among its callers. */
export declare class KeyBudget {
    #private;
    /**
     * Recent entries may exceed `limit` up to `ceiling`, unless that is 0. Only above it is a caller with `floor` or less singled out.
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
    /** Returns the entry that must give way, or undefined if all can stay. */
    loser(): Entry | undefined;
}
