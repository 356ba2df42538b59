import type { Transform } from "node:stream";
/**
 * Returns the functions that create the decoders for the Content-Encoding header, in the order in which Node's `fetch` applies them.
 * The list is empty if any coding is unknown.
 * @param {Headers} headers
 */
export declare function decodersOf(headers: Headers): (() => Transform)[];
/** Reports whether a response comes from `fetch`, and no longer has the coding that its headers name. @param {Response} response */
export declare function wasDecoded({ url, status, headers }: Response): boolean;
