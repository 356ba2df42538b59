/**
 * Returns 16 random bytes that are unique, but may be guessable. Nodes and backends use such an ID only together with its user.
 * @returns {Uint8Array}
 */
export declare const uniqueID: () => Uint8Array;
/** Decodes UTF-8. An invalid sequence becomes U+FFFD. @param {Uint8Array} bytes */
export declare function decodeText(bytes: Uint8Array): string;
/** Returns a signal that aborts after `time` milliseconds. @param {number} time */
export declare function timeoutSignal(time: number): AbortSignal;
/** Returns a QuotaExceededError, the error for a full queue. @param {string} message */
export declare function quotaError(message: string): DOMException | (Error & {
    name: string;
});
/**
 * Returns a text that says that a node cannot be reached, or quotes its certificate error. For an HTTPS node without a known cause, it adds
 * that the certificate may be untrusted, because in a browser that looks like a node that is down.
 * @param {string} node
 * @param {string} [cause] the runtime's error text. In Node, it names a timeout or a code such as ECONNREFUSED
 */
export declare const explain: (node: string, cause?: string) => string;
