/** The default and the largest size limit of a message, in bytes. */
export declare const MAX_MESSAGE: number;
/** The size limit of a region's name, in bytes. */
export declare const MAX_REGION = 64;
/** @param {any} value */
export declare const isThenable: (value: any) => boolean;
/**
 * A close code with a reason. Throw a CloseError in `join` or `message` to disconnect a client, or in `load` to reject a room.
 * Clients reconnect later after codes 4100 to 4399, and give up after codes 4600 to 4999.
 */
export declare class CloseError extends Error {
    code: number;
    /** @param {number} code @param {string} [reason] */
    constructor(code: number, reason?: string);
}
/** @param {string} field @param {number} value @param {number} min @param {number} max */
export declare function checkInteger(field: string, value: number, min: number, max: number): number;
/**
 * Returns the UTF-8 bytes of a string. The errors omit the value, because it may be a secret.
 * @param {string} field @param {unknown} value @param {number} min @param {number} max
 */
export declare function checkText(field: string, value: unknown, min: number, max: number): Buffer;
/** Throws unless a region is empty, or is up to 64 bytes of printable text. @param {string} field @param {string} region */
export declare function checkRegion(field: string, region: string): void;
/** @param {string} kind @param {object} object @param {string[]} known */
export declare function checkKeys(kind: string, object: object, known: string[]): void;
/** Prints each warning once per process. @param {string} message */
export declare function warnOnce(message: string): void;
/**
 * Throws for an unknown option. Ignoring one could broadcast a private message, widen a token or select another store.
 * @param {string} caller @param {object} options @param {string[]} known
 */
export declare function checkOptions(caller: string, options: object, known: string[]): void;
export type Data = string | ArrayBuffer | ArrayBufferView;
/** @typedef {string | ArrayBuffer | ArrayBufferView} Data */
/** @param {Data} data @param {number} limit @param {string} [name] what the error calls the data */
export declare function checkMessage(data: Data, limit: number, name?: string): Buffer | Uint8Array;
/** Truncates a close reason to the protocol's limit, at a character boundary. @param {string} reason */
export declare function encodeReason(reason: string): Buffer;
