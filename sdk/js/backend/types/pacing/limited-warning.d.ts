/** Limits the rate of one kind of log line. It lets one line per key and interval pass, and counts the rest. */
export declare class LimitedWarning {
    #private;
    /** @param {number} intervalMs @param {number} [maxKeys] how many different keys may have a line in one interval */
    constructor(intervalMs: number, maxKeys?: number);
    /** Calls `print` at once, unless the line must be dropped. @param {(skipped: number) => void} print */
    write(print: (skipped: number) => void, key?: string): void;
    /** Lets the next line of each key pass. */
    reset(): void;
}
