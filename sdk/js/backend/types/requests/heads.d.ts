/** @param {unknown} error */
export declare const isParseError: (error: unknown) => boolean;
/** An HTTP request, or a WebSocket upgrade, without its body. The node has validated it. */
export declare class RequestHead {
    #private;
    ownHost: boolean;
    anonymous: boolean;
    server: boolean;
    /** Whether a backend may have handled the request already. */
    repeated: boolean;
    /** Whether a node asks to load the room for its alarm. No handler sees such a request. */
    wake: boolean;
    /** Whether the body is a batch of another room's posts. It carries the flag WAKE, so that older SDKs keep it from their handlers. */
    post: boolean;
    /** Whether the client's node supports a response window that grows. */
    extended: boolean;
    method: string;
    target: Buffer;
    /** The names in lowercase, with their values as Latin-1. @type {[string, string][]} */
    headers: [string, string][];
    /** @param {Buffer} bytes */
    constructor(bytes: Buffer);
    /** Whether the method is GET or HEAD. */
    get onlyReads(): boolean;
    get isEventSource(): boolean;
    /** Whether the class Request accepts the method. */
    get supported(): boolean;
    /** Returns all values of a header. @param {string} name in lowercase */
    values(name: string): string[];
    /** @param {Buffer} [body] @param {AbortSignal} [signal] @returns {Request} */
    toRequest(body?: Buffer, signal?: AbortSignal): Request;
    /**
     * Adds /room/{room} to a handler's Location, because the handler sees its paths without that prefix. A Location that is relative, or
     * names a room or another host, stays unchanged. The path is not parsed with the class URL, which would change its bytes.
     * @param {string} location
     */
    locationInRoom(location: string): string;
    /** Returns the message that accepts a WebSocket upgrade, with the first subprotocol that the client offers. */
    acceptUpgrade(): Buffer;
}
/** Returns header lines, or throws if a node would reject them. @param {Iterable<[string, string]>} headers */
export declare function encodeHeaders(headers: Iterable<[string, string]>): Buffer;
/** @param {number} status @param {Buffer} headers @param {boolean} whole */
export declare function encodeResponseHead(status: number, headers: Buffer, whole: boolean): Buffer;
