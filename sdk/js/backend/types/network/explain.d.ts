/**
 * Returns a text with the cause of a failed connection attempt and, for most causes, what to check: the address, certificate, port or TLS.
 * @param {Error & { code?: unknown }} error @param {string} address @param {boolean} plain
 */
export declare function explain(error: Error & {
    code?: unknown;
}, address: string, plain: boolean): string;
