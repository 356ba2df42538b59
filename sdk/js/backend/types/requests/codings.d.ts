import type { Transform } from "node:stream";
/** Returns the decoders that Node's `fetch` applies, in order. One unknown coding disables all. @param {Headers} headers */
export declare function decodersOf(headers: Headers): (() => Transform)[];
/** Reports whether a response comes from `fetch`, and no longer has the coding that its headers name. @param {Response} response */
export declare function wasDecoded({ url, status, headers }: Response): boolean;
