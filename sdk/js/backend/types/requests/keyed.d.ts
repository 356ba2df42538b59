import { Reply } from "./reply.js";
import type { RequestHead } from "./heads.js";
import type { Caller } from "./requests.js";
/** @param {(Buffer | string)[]} parts strings are Latin-1 */
export declare function hash(...parts: (Buffer | string)[]): Buffer;
/** @param {RequestHead} head */
export declare const hasKey: (head: RequestHead) => boolean;
/**
 * Returns the hashes of a request's key, fingerprint and caller, or undefined if the request has no key.
 * @param {RequestHead} head @param {Caller} caller @param {Buffer} body
 */
export declare function identify(head: RequestHead, { user, info }: Caller, body: Buffer): Buffer | undefined;
/** The last keyed requests of one room, with the newest responses. */
export declare class KeyedRequests {
    #private;
    /** @param {Buffer} section the result of `encode` */
    constructor(section?: Buffer);
    encode(): Buffer;
    /** Encodes the keys that outlive the room's deletion. It omits their responses, which are the room's data and are deleted with it. */
    encodeRecent(): Buffer;
    forgetOld(): void;
    /**
     * Returns the remembered response for a request's Idempotency-Key, or undefined if the key is not listed. If the key belongs to another
     * request, the response has status 422.
     * @param {Buffer} identity the result of `identify`
     */
    replay(identity: Buffer): Reply | undefined;
    /** @param {Buffer} identity the result of `identify` @param {Reply} reply */
    add(identity: Buffer, { status, headers, body, whole }: Reply): void;
}
