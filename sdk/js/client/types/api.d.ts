export type App = {
    /**
     * one or more nodes, such as "https://eu.example.com" or "https://example.com/edge". They
     * are tried in turn
     */
    nodes: string | string[];
    /**
     * the app ID, 64 hex digits
     */
    app: string;
};
/**
 * The address of an app.
 * @typedef {object} App
 * @property {string | string[]} nodes one or more nodes, such as "https://eu.example.com" or "https://example.com/edge". They
 *   are tried in turn
 * @property {string} app the app ID, 64 hex digits
 */
export declare const CONNECT_OPTIONS = "nodes, app, room, token, nickname, remember, unreliable, stayAtNode, keep, version, backendVersion, region, certificateHash, WebSocket";
/** @param {string | string[]} nodes */
export declare const addresses: (nodes: string | string[]) => string[];
/**
 * Returns the nodes in the order in which to try them. A list from `auto` names its first node when it has measured the regions.
 * @param {(string | string[]) & { nearest?: Promise<string> }} nodes
 */
export declare const inOrder: (nodes: (string | string[]) & {
    nearest?: Promise<string>;
}) => Promise<string[]>;
/**
 * Throws for an unknown option. Ignoring a mistyped `token` would log the player in as a guest.
 * @param {object} options @param {string} known the valid options, separated by ", "
 */
export declare function checkOptions(options: object, known: string): void;
/**
 * Posts to the first reachable node. While a node is silent, the next one gets the request too. A request with an idempotency key
 * waits instead, because only one node knows that key. A node that knows neither the app nor the token may belong to another cluster,
 * so its rejection counts only if every node agrees, or if a majority rejects the token.
 * @param {App} app @param {string} path @param {number} time timeout per node, in milliseconds
 * @param {string | Uint8Array} body @param {Record<string, string>} [headers]
 * @returns {Promise<any>}
 */
export declare function post({ nodes, app }: App, path: string, time: number, body: string | Uint8Array, headers?: Record<string, string>): Promise<any>;
/**
 * Creates a room and returns its ID. The backend receives `data`, and has `backendVersion` if that option is set. `region` names
 * the room's home. The app's own server passes its secret as `token`, which exempts it from an agent's limits for users.
 * It cannot create a typed room.
 * @param {App & { token: string, data?: string | Uint8Array, backendVersion?: string, region?: string }} options
 * @returns {Promise<string>}
 */
export declare function createRoom({ token, data, backendVersion, region, ...app }: App & {
    token: string;
    data?: string | Uint8Array;
    backendVersion?: string;
    region?: string;
}): Promise<string>;
