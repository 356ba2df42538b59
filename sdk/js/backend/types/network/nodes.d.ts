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
/** Settles like `work`, or resolves with undefined after `ms` milliseconds. @template T @param {number} ms @param {Promise<T>} work */
export declare function waitAtMost<T>(ms: number, work: Promise<T>): Promise<T | undefined>;
/** One attempt to connect to one node. It starts at once, fails after its timeout, and can be canceled. */
declare class Attempt {
    #private;
    /** Resolves with the connection, or with the cause of the failure. @type {Promise<Dialed | Error>} */
    result: Promise<Dialed | Error>;
    /** @param {Dialer} dialer @param {Target} origin @param {number} timeout @param {string} [at] a learned address */
    constructor(dialer: Dialer, origin: Target, timeout: number, at?: string);
    cancel(): void;
}
/**
 * Connects to a configured address, or else to a node whose address the cluster has announced. It dials those learned nodes in the
 * background, so that unreachable ones do not delay the configured addresses.
 */
export declare class NodeDialer {
    #private;
    /** @param {import("node:tls").ConnectionOptions} options */
    constructor(options: import("node:tls").ConnectionOptions, plain?: boolean);
    /**
     * Replaces the learned addresses and the configured address that has led to them, and stops avoiding those that are no longer listed. It
     * throws if one is not an IP address.
     * @param {Target} origin @param {string[]} addresses
     */
    learn(origin: Target, addresses: string[]): void;
    /** The configured address that has led to the learned ones. */
    get origin(): Target | undefined;
    /** The learned addresses. Each list that a node announces is a new array. */
    get learned(): string[];
    /**
     * Starts to dial one node, and no other in its place, and returns the Attempt.
     * @param {Target} origin @param {number} timeout @param {string} [at] a learned address
     */
    attempt(origin: Target, timeout: number, at?: string): Attempt;
    /** Removes the address that has answered a dial from the learned and the avoided addresses. @param {Dialed} dialed */
    forget({ origin, remote }: Dialed): void;
    /** Makes later dials avoid a connection's node until `accepted` is called, if its address is a learned one. @param {Dialed} [dialed] */
    avoid(dialed?: Dialed): void;
    /** Cancels the search for a learned node, and clears the avoided nodes. Call it when a node has accepted the backend. */
    accepted(): void;
    /** Cancels the current dial and the search for a learned node, and keeps later searches from dialing any address. */
    stop(): void;
    /**
     * Connects to a target. If the target fails, takes longer than HEAD_START_MS or leads to an avoided node, it also searches among the
     * learned nodes, and returns the connection to one of those if that comes in time. Otherwise it resolves with the target's connection or
     * error.
     * @param {Target} target
     * @param {number} timeout
     * @returns {Promise<Dialed | Error>}
     */
    dial(target: Target, timeout: number): Promise<Dialed | Error>;
}
export {};
