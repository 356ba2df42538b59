import type { ConnectionOptions } from "node:tls";
/**
 * Works like `fetch`, but uses the proxy that the environment names, and takes TLS options. On Bun, or if it needs no proxy and has no TLS
 * options, it calls the runtime's `fetch`. Otherwise it buffers the request's body, sends the request with node:http, and follows up to
 * MAX_REDIRECTS redirects itself.
 * @param {URL} url @param {RequestInit} init @param {ConnectionOptions} [tls] it applies only to the URL's origin @returns {Promise<Response>}
 */
export declare function fetchThroughProxy(url: URL, init: RequestInit, tls?: ConnectionOptions, redirects?: number): Promise<Response>;
