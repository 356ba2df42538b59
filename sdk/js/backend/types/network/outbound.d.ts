import http from "node:http";
import net from "node:net";
import tls from "node:tls";
import type { Duplex } from "node:stream";
export type Endpoint = {
    host: string;
    port: number;
};
/** @typedef {{ host: string, port: number }} Endpoint */
/** The error of a failed dial, whose message already says what to do. It may have the HTTP status of the node's refusal. */
export declare class DialError extends Error {
    status: number | undefined;
    /** @param {string} message @param {number} [status] the HTTP status of the node's refusal */
    constructor(message: string, status?: number);
}
/** @param {Endpoint} endpoint */
export declare const joinHostPort: ({ host, port }: Endpoint) => string;
/** @param {URL} url @returns {Endpoint} */
export declare function endpointOf(url: URL): Endpoint;
/**
 * Runs a client's TLS handshake with `host` over a socket, and resolves with the TLS socket.
 * @param {net.Socket} socket @param {string} host @param {tls.ConnectionOptions} options @param {AbortSignal} signal
 */
export declare function secure(socket: net.Socket, host: string, options: tls.ConnectionOptions, signal: AbortSignal): Promise<tls.TLSSocket>;
/**
 * Sends a CONNECT or an upgrade request over a socket. It resolves with the response, even a refusal. After an acceptance, the bytes that
 * follow the response stay in the socket.
 * @param {Duplex} socket @param {http.RequestOptions} options @returns {Promise<http.IncomingMessage>}
 */
export declare function exchange(socket: Duplex, options: http.RequestOptions): Promise<http.IncomingMessage>;
/** Reports whether an endpoint is on loopback, or listed in the value of NO_PROXY. @param {Endpoint} endpoint @param {string} list */
export declare function bypassesProxy({ host, port }: Endpoint, list: string): boolean;
/**
 * Returns an error's message, or its code if the message is empty, as it is after a refused connection to several addresses.
 * @param {Error & { code?: unknown }} error
 */
export declare const causeOf: (error: Error & {
    code?: unknown;
}) => string;
/**
 * Opens the TCP connections of one backend, directly or through the HTTP proxy that the environment names. Each dial takes an AbortSignal,
 * which cancels the dial or, if that has succeeded, destroys the connection.
 */
export declare class Outbound {
    #private;
    /** @param {tls.ConnectionOptions} options options for sockets, such as `lookup`, and the `ca` for a proxy with TLS */
    constructor(options: tls.ConnectionOptions, env?: {
        [key: string]: string | undefined;
    });
    /** @param {Endpoint} endpoint @param {AbortSignal} signal */
    direct({ host, port }: Endpoint, signal: AbortSignal): Promise<net.Socket>;
    /**
     * Connects to an endpoint through the proxy if one applies, and otherwise directly.
     * @param {Endpoint} endpoint @param {boolean} forTLS @param {AbortSignal} signal
     */
    dial(endpoint: Endpoint, forTLS: boolean, signal: AbortSignal): Promise<net.Socket | tls.TLSSocket>;
    /**
     * Opens the TCP connection for a TLS session directly, and tries the proxy, if one applies, only if that fails. Once a direct dial has
     * failed slowly, later calls try both at once. After a direct success it never tries the proxy again, so that a node's outage costs no
     * further time.
     * @param {Endpoint} endpoint @param {AbortSignal} signal
     */
    dialDirectFirst(endpoint: Endpoint, signal: AbortSignal): Promise<net.Socket | tls.TLSSocket>;
    /** @param {Endpoint} endpoint @param {boolean} forTLS */
    usesProxy(endpoint: Endpoint, forTLS: boolean): boolean;
}
