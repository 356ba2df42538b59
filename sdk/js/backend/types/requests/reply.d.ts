/** The responses that were passed to `room.skipCommitFor`. @type {WeakSet<Response>} */
export declare const commitlessResponses: WeakSet<Response>;
/** A response on its way to a node: the head, the part of the body that was ready at once, and a stream with the rest. */
export declare class Reply {
    #private;
    status: number;
    headers: Buffer;
    body: Buffer;
    /** Whether the body is the event stream of a GET, which is not expected to end. */
    endless: boolean;
    /** Whether the SDK itself refuses the request, for a temporary reason. */
    temporary: boolean;
    /** Whether the response hurries a commit, and waits for it. */
    needsCommit: boolean;
    /** @param {number} status @param {Buffer} headers encoded lines @param {Buffer} body */
    constructor(status: number, headers?: Buffer, body?: Buffer);
    /**
     * Returns a plain-text response with the given status and further headers, for answers that the SDK gives itself.
     * @param {number} status @param {string} text @param {[string, string][]} headers
     */
    static text(status: number, text: string, ...headers: [string, string][]): Reply;
    /**
     * Returns a plain-text response with status 503, marked as a temporary refusal by the SDK itself.
     * @param {string} text @param {[string, string][]} headers
     */
    static tryLater(text: string, ...headers: [string, string][]): Reply;
    /**
     * Converts a handler's Response into a Reply, or throws if it is not usable. It reads as much of the body as is ready within one turn of
     * the event loop, up to about MAX_WHOLE, and discards the body for a HEAD. It translates Location, and drops hop-by-hop headers and a
     * length or coding that no longer applies.
     * @param {Response} response may come from another implementation of the class @param {string} method
     * @param {(location: string) => string} [locate] translates the header Location
     */
    static from(response: Response, method: string, locate?: (location: string) => string): Promise<Reply>;
    get whole(): boolean;
    /** Returns the next chunk after `body`, or undefined at the end. @returns {Promise<Uint8Array | undefined>} */
    read(): Promise<Uint8Array | undefined>;
    /** Cancels the stream with the rest of the response's body, and drops its reader. */
    cancel(): void;
}
