import { Duplex } from "node:stream";
export declare const TUNNEL_PATH = "/tunnel/v1";
/**
 * Makes the WebSocket handshake on a connection, and returns the tunnel's byte stream. If the server refuses or answers wrongly, it
 * destroys the socket and throws a DialError with advice.
 * @param {Duplex} socket @param {URL} url
 */
export declare function upgrade(socket: Duplex, url: URL): Promise<FrameStream>;
/** The client's end of a WebSocket, as a byte stream. It ignores the boundaries of messages, and so buffers none. */
export declare class FrameStream extends Duplex {
    #private;
    /** @param {Duplex} socket */
    constructor(socket: Duplex);
    _read(): void;
    /** @param {Buffer} chunk @param {string} _ @param {(error?: Error | null) => void} done */
    _write(chunk: Buffer, _: string, done: (error?: Error | null) => void): void;
    /** @param {{ chunk: Buffer }[]} chunks @param {(error?: Error | null) => void} done */
    _writev(chunks: {
        chunk: Buffer;
    }[], done: (error?: Error | null) => void): void;
    /** @param {() => void} done */
    _final(done: () => void): void;
    /** @param {Error | null} error @param {(error: Error | null) => void} done */
    _destroy(error: Error | null, done: (error: Error | null) => void): void;
}
