/**
 * Describes a failed connection attempt and its likely fix.
 * @param {Error & { code?: unknown }} error @param {string} address @param {boolean} plain
 */
export declare function explain(error: Error & {
    code?: unknown;
}, address: string, plain: boolean): string;
