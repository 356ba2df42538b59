export type Pipe = {
    transport: "websocket" | "webtransport";
    write: (b: Uint8Array) => void;
    datagram?: ((b: Uint8Array) => void);
    /**
     * returns the number of unsent bytes
     */
    waiting: () => number;
    /**
     * closes after all bytes are sent
     */
    close: () => void;
    onbytes: (b: Uint8Array, datagram?: boolean) => void;
    onend: (code: number, reason: string) => void;
};
/**
 * @param {string} node @param {string} app @param {typeof globalThis.WebSocket} Socket @param {AbortSignal} signal
 * @returns {Promise<Pipe>}
 */
export declare function openWebSocket(node: string, app: string, Socket: typeof globalThis.WebSocket, signal: AbortSignal): Promise<Pipe>;
/**
 * Opens a WebTransport session. Returns undefined if the browser or the node lacks support, and for five minutes after two failures.
 * Attempts are queued, because browsers delay a handshake for each one that is pending or has failed.
 * @param {string} node @param {string} app @param {AbortSignal} signal @param {string} [hash] @param {number} [timeout] for the handshake
 * @returns {Promise<Pipe | undefined>}
 */
export declare function openWebTransport(node: string, app: string, signal: AbortSignal, hash?: string, timeout?: number): Promise<Pipe | undefined>;
