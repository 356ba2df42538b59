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
    /** Whether the body is a batch of another room's posts. The flag of a wake keeps it from the handlers of older SDKs. */
    post: boolean;
    /** Whether the client's node takes a response whose window has grown. */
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
     * Adds /room/{room} to a handler's Location, because the handler sees its paths without that prefix. It keeps a Location that is
     * relative, or names a room or another host. The class URL would change the path's bytes.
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
