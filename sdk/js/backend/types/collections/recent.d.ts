/** A set of strings, each of which expires a fixed time after it was last added. */
export declare class RecentKeys {
    #private;
    /** @param {number} lifetime in milliseconds */
    constructor(lifetime: number);
    get size(): number;
    /** @param {string} key */
    has(key: string): boolean;
    /** Adds a key to the set, or restarts its lifetime, and drops the expired keys. @param {string} key */
    add(key: string): void;
    clear(): void;
}
