import { Reply } from "./reply.js";
import type { RequestHead } from "./heads.js";
import type { Caller } from "./requests.js";
export declare const TOO_MANY_KEYS: string;
/** @param {(Buffer | string)[]} parts strings are Latin-1 */
export declare function hash(...parts: (Buffer | string)[]): Buffer;
/** @param {RequestHead} head */
export declare const hasKey: (head: RequestHead) => boolean;
/**
 * Returns one buffer with three hashes: of the sender and its Idempotency-Key, of the request's content (its fingerprint), and of the
 * caller. It returns undefined for a GET, a HEAD or a request without a key.
 * @param {RequestHead} head @param {Caller} caller @param {Buffer} body
 */
export declare function identify(head: RequestHead, { user, info }: Caller, body: Buffer): Buffer | undefined;
/**
 * The last requests with an Idempotency-Key that one room has handled, so that a repeated one is answered without the handler. The list
 * is bounded, and old or large responses keep only their status.
 */
export declare class KeyedRequests {
    #private;
    /** @param {Buffer} section the result of `encode` */
    constructor(section?: Buffer);
    encode(): Buffer;
    /** Encodes only the recent keys, which outlive the room's deletion. It omits their responses, which are deleted with the room's data. */
    encodeRecent(): Buffer;
    forgetOld(): void;
    /**
     * Returns the remembered response for a request's Idempotency-Key, or undefined if the key is not listed. If the key belongs to another
     * request, the response has status 422.
     * @param {Buffer} identity the result of `identify`
     */
    replay(identity: Buffer): Reply | undefined;
    /** Reports whether the room can remember another key of the app's servers. */
    get hasSpaceForServer(): boolean;
    /** @param {Buffer} identity the result of `identify` @param {Reply} reply */
    add(identity: Buffer, { status, headers, body, whole }: Reply): void;
}
