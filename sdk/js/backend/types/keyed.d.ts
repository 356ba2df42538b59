import { Reply } from "./reply.js";
import type { RequestHead } from "./heads.js";
/**
 * Returns a request's key followed by its fingerprint, or undefined if the request has no key.
 * @param {RequestHead} head @param {string} user @param {Buffer} body
 */
export declare function identify(head: RequestHead, user: string, body: Buffer): Buffer | undefined;
/** The last keyed requests of one room, with the newest responses. */
export declare class KeyedRequests {
    #private;
    /** @param {Buffer} section the result of `encode` */
    constructor(section?: Buffer);
    encode(): Buffer;
    /** Returns the response to a request whose key is listed. @param {Buffer} identity the result of `identify` */
    replay(identity: Buffer): Reply | undefined;
    /** @param {Buffer} identity the result of `identify` @param {Reply} reply */
    add(identity: Buffer, { status, headers, body, whole }: Reply): void;
}
