export declare const TOKEN_SECONDS = 300;
export type AppAccess = {
    /**
     * the client port of any node, such as "https://edge.example.com"
     */
    url: string | URL;
    /**
     * the app's secret
     */
    secret: string;
    /**
     * the app's ID. The default is derived from the secret, and is correct only for the app's first secret
     */
    app?: string;
    /**
     * whether white space and a byte order mark belong to the secret
     */
    exactSecret?: boolean;
    /**
     * TLS options, such as `ca`, as for `serve`. Calls with equal options share connections
     */
    tls?: import("node:tls").ConnectionOptions;
    /**
     * the version that the room's backend must have; otherwise the status is 409
     */
    backendVersion?: string;
    /**
     * the home of a room that the request opens, unless the room has a named home already
     */
    region?: string;
};
/**
 * @typedef {object} AppAccess
 * @property {string | URL} url the client port of any node, such as "https://edge.example.com"
 * @property {string} secret the app's secret
 * @property {string} [app] the app's ID. The default is derived from the secret, and is correct only for the app's first secret
 * @property {boolean} [exactSecret] whether white space and a byte order mark belong to the secret
 * @property {import("node:tls").ConnectionOptions} [tls] TLS options, such as `ca`, as for `serve`. Calls with equal options share connections
 * @property {string} [backendVersion] the version that the room's backend must have; otherwise the status is 409
 * @property {string} [region] the home of a room that the request opens, unless the room has a named home already
 */
/**
 * Sends an HTTP request to a room, whose handler sees `caller.server`. Call it only on a server, because the secret must stay hidden from
 * users. A room asks another with `room.fetch` instead.
 * @param {AppAccess} access
 * @param {string} room the room's name or ID
 * @param {string} [path] the path within the room, with an optional query
 * @param {RequestInit} [init] as for `fetch`
 * @returns {Promise<Response>}
 */
export declare function fetchRoom(access: AppAccess, room: string, path?: string, init?: RequestInit): Promise<Response>;
/** @param {string} node @param {string} room @param {string} path */
export declare function roomURL(node: string, room: string, path: string): URL;
