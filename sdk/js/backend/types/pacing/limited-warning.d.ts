/** Limits the rate of one kind of log line. It lets one line per key and interval pass, and counts the rest. */
export declare class LimitedWarning {
    #private;
    /** @param {number} intervalMs @param {number} [maxKeys] how many different keys may have a line in one interval */
    constructor(intervalMs: number, maxKeys?: number);
    /**
     * Calls `print` with the number of lines dropped since the last printed one. If the key has had a line within the interval, or `maxKeys`
     * keys have, it does not call `print`, and counts the line as dropped.
     * @param {(skipped: number) => void} print
     */
    write(print: (skipped: number) => void, key?: string): void;
    /** Forgets which keys have had a log line recently, so that the next line of each key passes. */
    reset(): void;
}
