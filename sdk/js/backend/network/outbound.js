// Opens connections, directly or through the HTTP proxy that the environment names. internal/network/outbound has the same rules.
// No error contains the proxy's credentials.

import http from "node:http";
import net from "node:net";
import { unescape } from "node:querystring";
import { setImmediate as nextTurn } from "node:timers/promises";
import tls from "node:tls";
import { identityCheckFor } from "./identity.js";
/** @import { Duplex } from "node:stream" */

/** If a direct dial takes at least this long to fail, later dials try the proxy without waiting for the direct one. */
const SLOW_FAILURE_MS = 250;

/** The separators of the entries in NO_PROXY. Programs disagree on them, and not every shell removes the value's quotes. */
const NO_PROXY_SEPARATORS = /[,\s;|"']+/;

/** @typedef {{ host: string, port: number }} Endpoint */

/** The error of a failed dial, whose message already says what to do. It may have the HTTP status of the node's refusal. */
export class DialError extends Error {
  /** @param {string} message @param {number} [status] the HTTP status of the node's refusal */
  constructor(message, status) {
    super(message);
    this.status = status;
  }
}

/** @param {Endpoint} endpoint */
export const joinHostPort = ({ host, port }) => `${net.isIPv6(host) ? `[${host}]` : host}:${port}`;

/** @param {URL} url @returns {Endpoint} */
export function endpointOf(url) {
  return { host: url.hostname.replace(/^\[|\]$/g, ""), port: Number(url.port || (/^(wss|https):$/.test(url.protocol) ? 443 : 80)) };
}

/**
 * Resolves with a socket once it has emitted `event`, and rejects if it fails or closes first. An abort of the signal destroys the socket,
 * even after the event.
 * @template {net.Socket} T @param {T} socket @param {string} event @param {AbortSignal} signal @returns {Promise<T>}
 */
function whenReady(socket, event, signal) {
  return new Promise((resolve, reject) => {
    socket.on("error", reject).on("close", () => reject(new Error("the node closed the connection"))).once(event, () => resolve(socket));
    if (signal.aborted) socket.destroy(signal.reason);
    else signal.addEventListener("abort", () => socket.destroy(signal.reason));
  });
}

/**
 * Runs a client's TLS handshake with `host` over a socket, and resolves with the TLS socket.
 * @param {net.Socket} socket @param {string} host @param {tls.ConnectionOptions} options @param {AbortSignal} signal
 */
export async function secure(socket, host, options, signal) {
  const identity = net.isIP(host) ? !options.servername && { checkServerIdentity: identityCheckFor(host) } : { servername: host };
  const secured = tls.connect({ ...identity, ...options, host, socket });
  await whenReady(secured, "secureConnect", signal);
  // Wait a turn of the event loop to leave Node's callback for the handshake, in which destroying the connection would cause a SIGSEGV.
  await nextTurn();
  if (secured.destroyed) throw secured.errored ?? new Error("the node closed the connection");
  return secured;
}

/**
 * Sends a CONNECT or an upgrade request over a socket. It resolves with the response, even a refusal. After an acceptance, the bytes that
 * follow the response stay in the socket.
 * @param {Duplex} socket @param {http.RequestOptions} options @returns {Promise<http.IncomingMessage>}
 */
export function exchange(socket, options) {
  return new Promise((resolve, reject) => {
    const accepted = (/** @type {http.IncomingMessage} */ response, /** @type {Duplex} */ _, /** @type {Buffer} */ rest) => {
      if (rest.length) socket.unshift(rest);
      resolve(response);
    };
    http.request({ ...options, createConnection: () => socket })
      .on("connect", accepted).on("upgrade", accepted).on("response", resolve).on("error", reject).end();
  });
}

/** Reports whether an endpoint is on loopback, or listed in the value of NO_PROXY. @param {Endpoint} endpoint @param {string} list */
export function bypassesProxy({ host, port }, list) {
  const name = host.toLowerCase(), familyOf = (/** @type {string} */ ip) => net.isIPv6(ip) ? "ipv6" : "ipv4";
  return name === "localhost" || `127.0.0.0/8,::1,${list}`.toLowerCase().split(NO_PROXY_SEPARATORS).some((entry) => {
    if (entry === "*") return true;
    const [, ipv6, other, onlyPort] = /^(?:\[(.+)\]|([^:]+)):(\d+)$/.exec(entry) ?? [], pattern = ipv6 ?? other ?? entry;
    if (!pattern || onlyPort && Number(onlyPort) !== port) return false;

    if (!net.isIP(name)) return name === pattern || name.endsWith(pattern.replace(/^(\*?\.)?/, "."));

    const [, network = "", bits] = /^([^/]+)(?:\/(\d+))?$/.exec(pattern) ?? [], size = net.isIPv6(network) ? 128 : 32;
    if (!net.isIP(network) || net.isIP(network) !== net.isIP(name) || Number(bits) > size) return false;
    const networks = new net.BlockList();
    networks.addSubnet(network, Number(bits ?? size), familyOf(network));
    return networks.check(name, familyOf(name));
  });
}

/** @param {string} variable @param {string} value */
function parseProxy(variable, value) {
  const text = value.includes("://") ? value : `http://${value}`, url = URL.canParse(text) ? new URL(text) : undefined;
  // Accept only an HTTP or HTTPS URL without an @ after the host. Such an @ is part of an unescaped password, whose beginning would pass
  // for the host and the port.
  if (url && /^https?:$/.test(url.protocol) && !(url.pathname + url.search + url.hash).includes("@")) return url;
  throw new DialError(`invalid ${variable}: use http://HOST:PORT or https://HOST:PORT, with a percent-encoded USER:PASSWORD@ if needed`);
}

/** @param {number} status @param {string} address */
function explainRefusal(status, address) {
  // Treat status 401 like 407, as a demand for valid credentials, because tinyproxy answers a wrong password with 401.
  if (status === 407 || status === 401) return `it wants valid credentials (HTTP ${status}); check USER:PASSWORD@ in its URL`;
  if (status === 403) return `it forbids connections to ${address} (HTTP 403); allow that host and port there, or add the host to NO_PROXY`;
  return `it did not reach ${address} (HTTP ${status})`;
}

/**
 * Returns an error's message, or its code if the message is empty, as it is after a refused connection to several addresses.
 * @param {Error & { code?: unknown }} error
 */
export const causeOf = (error) => error.message.trim() || String(error.code);

/** @param {boolean} forTLS */
const variableFor = (forTLS) => forTLS ? "HTTPS_PROXY" : "HTTP_PROXY";

/**
 * Opens the TCP connections of one backend, directly or through the HTTP proxy that the environment names. Each dial takes an AbortSignal,
 * which cancels the dial or, if that has succeeded, destroys the connection.
 */
export class Outbound {
  #options;
  #env;
  /** Whether a direct dial of `dialDirectFirst` has succeeded. */
  #directWorks = false;
  /** Whether a direct dial has failed slowly, as it does behind a firewall that drops packets. */
  #failsSlowly = false;

  /** @param {tls.ConnectionOptions} options options for sockets, such as `lookup`, and the `ca` for a proxy with TLS */
  constructor(options, env = { ...process.env }) {
    this.#options = options;
    this.#env = (/** @type {string} */ name) => (env[name.toLowerCase()] || env[name] || "").trim();
  }

  /** @param {Endpoint} endpoint @param {AbortSignal} signal */
  direct({ host, port }, signal) {
    return whenReady(net.connect({ ...this.#options, host, port, noDelay: true }), "connect", signal);
  }

  /**
   * Connects to an endpoint through the proxy if one applies, and otherwise directly.
   * @param {Endpoint} endpoint @param {boolean} forTLS @param {AbortSignal} signal
   */
  dial(endpoint, forTLS, signal) {
    return this.usesProxy(endpoint, forTLS) ? this.#throughProxy(variableFor(forTLS), endpoint, signal) : this.direct(endpoint, signal);
  }

  /**
   * Opens the TCP connection for a TLS session directly, and tries the proxy, if one applies, only if that fails. Once a direct dial has
   * failed slowly, later calls try both at once. After a direct success it never tries the proxy again, so that a node's outage costs no
   * further time.
   * @param {Endpoint} endpoint @param {AbortSignal} signal
   */
  async dialDirectFirst(endpoint, signal) {
    if (this.#directWorks || !this.usesProxy(endpoint, true)) return this.direct(endpoint, signal);

    const began = performance.now(), directly = new AbortController(), indirectly = new AbortController();
    signal.addEventListener("abort", () => [directly, indirectly].forEach((way) => way.abort(signal.reason)));
    const direct = this.direct(endpoint, directly.signal);
    const failed = new Promise((resolve) => direct.then(() => this.#directWorks = true, resolve));
    failed.then(() => this.#failsSlowly ||= performance.now() - began >= SLOW_FAILURE_MS);
    const proxied = (this.#failsSlowly ? Promise.resolve() : failed).then(() => this.#throughProxy("HTTPS_PROXY", endpoint, indirectly.signal));

    const { socket, loser } = await Promise.any([
      direct.then((socket) => ({ socket, loser: indirectly })), proxied.then((socket) => ({ socket, loser: directly })),
    ]).catch((/** @type {AggregateError} */ { errors }) => {
      throw new DialError(errors.map(causeOf).join("; then "));
    });
    loser.abort();
    return socket;
  }

  /** @param {Endpoint} endpoint @param {boolean} forTLS */
  usesProxy(endpoint, forTLS) {
    return Boolean(this.#env(variableFor(forTLS))) && !bypassesProxy(endpoint, this.#env("NO_PROXY"));
  }

  /** @param {string} variable @param {Endpoint} endpoint @param {AbortSignal} signal */
  async #throughProxy(variable, endpoint, signal) {
    const url = parseProxy(variable, this.#env(variable)), proxy = endpointOf(url), address = joinHostPort(endpoint);
    const credentials = Buffer.from(`${unescape(url.username)}:${unescape(url.password)}`).toString("base64");
    const headers = { Host: address, ...(url.username || url.password) && { "Proxy-Authorization": `Basic ${credentials}` } };

    let socket;
    try {
      signal.throwIfAborted();
      socket = await this.direct(proxy, signal);
      if (url.protocol === "https:") socket = await secure(socket, proxy.host, { ca: this.#options.ca }, signal);
      const { statusCode = 0 } = await exchange(socket, { method: "CONNECT", path: address, headers });
      if (statusCode < 200 || statusCode > 299) throw new Error(explainRefusal(statusCode, address));
      return socket;
    } catch (error) {
      socket?.destroy();
      throw new DialError(`connect through the proxy ${joinHostPort(proxy)} (${variable}): ${causeOf(/** @type {Error} */ (error))}`);
    }
  }
}
