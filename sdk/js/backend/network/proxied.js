// Sends HTTP requests through the proxy that the environment names, or with TLS options. Node's `fetch` does neither. It builds on
// node:http, because the interface of a dispatcher for `fetch` differs between versions of Node, and the package has no dependencies.

import http from "node:http";
import { Readable, pipeline } from "node:stream";
import { decodersOf } from "../requests/codings.js";
import { Outbound, endpointOf, secure } from "./outbound.js";
/** @import { Socket } from "node:net" */
/** @import { ConnectionOptions } from "node:tls" */

const MAX_REDIRECTS = 20;
const REDIRECTS = [301, 302, 303, 307, 308], WITHOUT_BODY = [204, 205, 304];
/** DIAL_TIMEOUT_MS ends a dial that the proxy never answers. IDLE_TIMEOUT_MS closes an idle connection before the proxy does. */
const DIAL_TIMEOUT_MS = 10_000, IDLE_TIMEOUT_MS = 4000;

/** An HTTP agent that opens and reuses connections with one set of TLS options, or without TLS. They use the proxy if one applies. */
class OutboundAgent extends http.Agent {
  #usesTLS;
  #tls;

  /** @param {boolean} usesTLS @param {ConnectionOptions} tls */
  constructor(usesTLS, tls) {
    super({ keepAlive: true, timeout: IDLE_TIMEOUT_MS });
    this.#usesTLS = usesTLS;
    this.#tls = tls;
  }

  /** @param {any} endpoint @param {any} done */
  createConnection({ host, port }, done) {
    this.#connect({ host, port }).then((socket) => done(null, socket), done);
    return undefined;
  }

  /** @param {import("./outbound.js").Endpoint} endpoint @returns {Promise<Socket>} */
  async #connect(endpoint) {
    const dial = new AbortController();
    const timer = setTimeout(() => dial.abort(new Error(`timeout after ${DIAL_TIMEOUT_MS / 1000} s`)), DIAL_TIMEOUT_MS);
    try {
      const socket = await new Outbound(this.#tls, process.env).dial(endpoint, this.#usesTLS, dial.signal);
      return this.#usesTLS ? await secure(socket, endpoint.host, { ...this.#tls, ALPNProtocols: ["http/1.1"] }, dial.signal) : socket;
    } finally {
      clearTimeout(timer);
    }
  }
}

const MAX_AGENTS = 16;
/**
 * The agents for the last MAX_AGENTS sets of TLS options, newest first. A connection is reused only with the options that verified it.
 * @type {{ tls: ConnectionOptions, plain: OutboundAgent, secure: OutboundAgent }[]}
 */
const agents = [];

/**
 * Reports whether two sets of TLS options are equal. Objects other than buffers are compared by identity, because all secure contexts
 * look alike.
 * @param {object} a @param {object} b
 */
function areSameOptions(a, b) {
  const left = Object.entries(a).flat(2), right = Object.entries(b).flat(2);
  /** @type {(x: unknown, y: unknown) => boolean} */
  const isSame = (x, y) => x === y || Buffer.isBuffer(x) && Buffer.isBuffer(y) && x.equals(y);
  return left.length === right.length && left.every((value, i) => isSame(value, right[i]));
}

/** @param {URL} url @param {ConnectionOptions} [tls] */
function agentFor(url, tls = {}) {
  let pair = agents.find((known) => areSameOptions(known.tls, tls));
  if (!pair) {
    const copy = { ...tls };
    pair = { tls: copy, plain: new OutboundAgent(false, copy), secure: new OutboundAgent(true, copy) };
    agents.unshift(pair);
    agents.splice(MAX_AGENTS);
  }
  return url.protocol === "https:" ? pair.secure : pair.plain;
}

/**
 * Works like `fetch`, but uses the proxy that the environment names, and takes TLS options. On Bun, or if it needs no proxy and has no TLS
 * options, it calls the runtime's `fetch`. Otherwise it buffers the request's body, sends the request with node:http, and follows up to
 * MAX_REDIRECTS redirects itself.
 * @param {URL} url @param {RequestInit} init @param {ConnectionOptions} [tls] it applies only to the URL's origin @returns {Promise<Response>}
 */
export async function fetchThroughProxy(url, init, tls, redirects = 0) {
  // On Bun and Deno, leave the proxy to the runtime's `fetch`, which reads the variables itself. Bun's also takes the TLS options.
  if (process.versions.bun) return fetch(url, { ...init, ...tls && { tls } });
  const choosesItsWay = "dispatcher" in init || process.versions.deno;
  const needsProxy = !choosesItsWay && new Outbound({}, process.env).usesProxy(endpointOf(url), url.protocol === "https:");
  if (!needsProxy && !tls) return fetch(url, init);

  const request = new Request(url, init), body = request.body && Buffer.from(await request.arrayBuffer());
  const response = await send(request, body, agentFor(url, tls), init.signal ?? undefined).catch((cause) => {
    throw init.signal?.aborted ? init.signal.reason : new TypeError("fetch failed", { cause });
  });

  const location = response.headers.get("location");
  if (!REDIRECTS.includes(response.status) || location === null || request.redirect === "manual") return response;
  await response.body?.cancel();
  if (request.redirect === "error" || redirects === MAX_REDIRECTS) throw new TypeError("fetch failed", { cause: new Error("unexpected redirect") });

  const target = new URL(location, url), headers = new Headers(request.headers);
  const staysAtOrigin = target.origin === url.origin;
  if (!staysAtOrigin) for (const name of ["authorization", "cookie"]) headers.delete(name);
  const becomesGet = response.status === 303 ? request.method !== "HEAD" : response.status < 303 && request.method === "POST";
  if (becomesGet) for (const name of ["content-type", "content-length", "content-encoding"]) headers.delete(name);
  const next = { ...init, headers, ...becomesGet ? { method: "GET", body: null } : { body } };
  return fetchThroughProxy(target, next, staysAtOrigin ? tls : undefined, redirects + 1);
}

/** @param {Request} request @param {Buffer | null} body @param {http.Agent} agent @param {AbortSignal} [signal] */
async function send(request, body, agent, signal) {
  const url = new URL(request.url), headers = { ...Object.fromEntries(request.headers), host: url.host };
  signal?.throwIfAborted();
  /** @type {http.IncomingMessage} */
  const incoming = await new Promise((resolve, reject) => {
    const outgoing = http.request({ ...endpointOf(url), agent, method: request.method, path: url.pathname + url.search, headers }, resolve);

    // On an abort, reject at once and destroy the request. One that still waits for its connection reports no error until the dial ends.
    const abort = () => {
      reject(signal?.reason);
      outgoing.destroy(signal?.reason);
    };
    signal?.addEventListener("abort", abort);

    outgoing.on("error", reject).on("close", () => signal?.removeEventListener("abort", abort));
    if (body) outgoing.setHeader("content-length", body.length);
    outgoing.end(body);
  });
  return Object.defineProperty(toResponse(incoming, request.method), "url", { value: request.url });
}

/** @param {http.IncomingMessage} incoming @param {string} method */
function toResponse(incoming, method) {
  const status = Number(incoming.statusCode), headers = new Headers();
  for (const [name, values = []] of Object.entries(incoming.headersDistinct)) for (const value of values) headers.append(name, value);
  if (method === "HEAD" || WITHOUT_BODY.includes(status)) {
    incoming.resume();
    return new Response(null, { status, headers });
  }

  /** @type {Readable} */
  let body = incoming;
  for (const decoder of decodersOf(headers)) body = pipeline(body, decoder(), () => {}); // the body's reader gets the error
  return new Response(/** @type {ReadableStream} */ (Readable.toWeb(body)), { status, headers });
}
