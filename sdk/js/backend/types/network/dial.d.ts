import type { Duplex } from "node:stream";
import type { ConnectionOptions } from "node:tls";
export type Target = {
    address: string;
    host: string;
    port: number;
    url?: URL;
};
/** @import { Duplex } from "node:stream" */
/** @import { ConnectionOptions } from "node:tls" */
/**
 * A node's address, as text and as host and port. If it is a URL, `url` is the tunnel's WebSocket on the client port.
 * @typedef {{ address: string, host: string, port: number, url?: URL }} Target
 */
/** @param {string} address @returns {Target} */
export declare function parseAddress(address: string): Target;
export declare class Dialer {
    #private;
    /**
     * @param {ConnectionOptions} options
     * @param {boolean} plain disables TLS for tunnel ports. For a URL, the scheme decides
     */
    constructor(options: ConnectionOptions, plain: boolean);
    /**
     * @param {Target} origin
     * @param {string | undefined} at a learned address, which is dialed instead and without a proxy. TLS still verifies the origin's name
     * @param {AbortSignal} signal ends the dial, and later the connection
     * @returns {Promise<{ socket: Duplex, remote: string }>}
     */
    dial(origin: Target, at: string | undefined, signal: AbortSignal): Promise<{
        socket: Duplex;
        remote: string;
    }>;
}
