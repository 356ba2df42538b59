import type { Duplex } from "node:stream";
import type { Frame } from "../codec.js";
/** Keeps one watchdog connection open for a tunnel. `go doc ./wire` describes the exchange. */
export declare class WatchdogConnection {
    #private;
    /** Set once the node has accepted the connection. @type {Duplex | undefined} */
    socket: Duplex | undefined;
    /** @param {(frame: Frame) => void} send writes to the tunnel @param {() => { result: Promise<{ socket: Duplex } | Error>, cancel(): void }} dial */
    constructor(send: (frame: Frame) => void, dial: () => {
        result: Promise<{
            socket: Duplex;
        } | Error>;
        cancel(): void;
    });
    /** Announces a new key. A node that supports watchdog connections echoes it. */
    announce(): void;
    /** Connects with the key that the node has echoed, and announces another after a failure. @param {Uint8Array} key */
    open(key: Uint8Array): Promise<void>;
    close(): void;
}
