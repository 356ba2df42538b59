import type { ConnectionOptions } from "node:tls";
/**
 * Works like `fetch`, with the tunnel's rules for proxies and with TLS options. It calls the runtime's `fetch` on Bun, or if neither is
 * needed. Otherwise it buffers the request's body, sends the request with node:http, and follows up to MAX_REDIRECTS redirects itself.
 * @param {URL} url @param {RequestInit} init @param {ConnectionOptions} [tls] it applies only to the URL's origin @returns {Promise<Response>}
 */
export declare function fetchThroughProxy(url: URL, init: RequestInit, tls?: ConnectionOptions, redirects?: number): Promise<Response>;
