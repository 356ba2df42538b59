import { Dialer } from "./dial.js";
import type { Target } from "./dial.js";
export type Dialed = {
    socket: import("node:stream").Duplex;
    /**
     * the configured address whose name TLS has verified
     */
    origin: Target;
    /**
     * the node's IP address and port
     */
    remote: string;
    learned: boolean;
};
/**
 * A new connection to a node, over which the backend has sent no secret yet.
 * @typedef {object} Dialed
 * @property {import("node:stream").Duplex} socket
 * @property {Target} origin the configured address whose name TLS has verified
 * @property {string} remote the node's IP address and port
 * @property {boolean} learned
 */
/** Resolves like `work`, or with undefined after a time. @template T @param {number} ms @param {Promise<T>} work */
export declare function waitAtMost<T>(ms: number, work: Promise<T>): Promise<T | undefined>;
/** One connection attempt. */
declare class Attempt {
    #private;
    /** Resolves with the connection, or with the cause of the failure. @type {Promise<Dialed | Error>} */
    result: Promise<Dialed | Error>;
    /** @param {Dialer} dialer @param {Target} origin @param {number} timeout @param {string} [at] a learned address */
    constructor(dialer: Dialer, origin: Target, timeout: number, at?: string);
    cancel(): void;
}
/** Dials the learned nodes in the background, so that unreachable ones do not delay the configured addresses. */
export declare class NodeDialer {
    #private;
    /** @param {import("node:tls").ConnectionOptions} options */
    constructor(options: import("node:tls").ConnectionOptions, plain?: boolean);
    /** Replaces the learned addresses. @param {Target} origin @param {string[]} addresses */
    learn(origin: Target, addresses: string[]): void;
    /** The configured address that has led to the learned ones. */
    get origin(): Target | undefined;
    /** The learned addresses. Each list that a node announces is a new array. */
    get learned(): string[];
    /** Dials one node, and no other in its place. @param {Target} origin @param {number} timeout @param {string} [at] a learned address */
    attempt(origin: Target, timeout: number, at?: string): Attempt;
    /** Drops a learned address. @param {Dialed} dialed */
    forget({ origin, remote }: Dialed): void;
    /** Makes later dials prefer other nodes. @param {Dialed} [dialed] */
    avoid(dialed?: Dialed): void;
    /** Records that a node has accepted the backend. It cancels the search for a learned node, and no node is avoided any more. */
    accepted(): void;
    /** Ends the current dial and the search. */
    stop(): void;
    /**
     * Connects to a target. It returns a connection to a learned node instead if the target fails, is slow, or leads to an avoided node.
     * @param {Target} target
     * @param {number} timeout
     * @returns {Promise<Dialed | Error>}
     */
    dial(target: Target, timeout: number): Promise<Dialed | Error>;
}
export {};
