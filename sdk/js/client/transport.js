// The WebSocket and WebTransport transports.

import { GO_AWAY, encode } from "./codec.js";
import { explain, timeoutSignal } from "./runtime.js";
import { AVOID_TIME, MAX_DATAGRAMS, OPEN_TIME } from "./limits.js";

/**
 * An open connection: a stream of bytes and, on WebTransport, datagrams.
 * @typedef {object} Pipe
 * @property {"websocket" | "webtransport"} transport
 * @property {(b: Uint8Array) => void} write
 * @property {((b: Uint8Array) => void)} [datagram]
 * @property {() => number} waiting returns the number of unsent bytes
 * @property {() => void} close closes after all bytes are sent
 * @property {(b: Uint8Array, datagram?: boolean) => void} onbytes
 * @property {(code: number, reason: string) => void} onend
 */

/**
 * Waits until a connection is open. Closes it if that takes too long, or if the client leaves meanwhile.
 * @template T @param {Promise<T>} opened @param {{ close(): void }} connection @param {AbortSignal} signal
 */
async function open(opened, connection, signal, timeout = OPEN_TIME) {
  /** @type {() => void} */
  let giveUp = () => {};
  /** @type {Promise<never>} */
  const late = new Promise((_, reject) => giveUp = () => reject(new Error("The node does not answer")));
  const timer = setTimeout(giveUp, timeout);
  signal.addEventListener("abort", giveUp);
  if (signal.aborted) giveUp();
  try {
    return await Promise.race([opened, late]);
  } catch (error) {
    connection.close();
    throw error;
  } finally {
    clearTimeout(timer);
    signal.removeEventListener("abort", giveUp);
  }
}

/**
 * @param {string} node @param {string} app @param {typeof globalThis.WebSocket} Socket @param {AbortSignal} signal
 * @returns {Promise<Pipe>}
 */
export async function openWebSocket(node, app, Socket, signal) {
  const ws = new Socket(node.replace(/^http/, "ws") + "/connect/" + app, "trunkline.v1");
  if (/** @type {string} */ (ws.binaryType) !== "nodebuffer") ws.binaryType = "arraybuffer"; // the package ws would copy each Buffer
  /** @type {Pipe} */
  const pipe = {
    transport: "websocket", onbytes() {}, onend() {}, close: () => ws.close(),
    waiting: () => ws.bufferedAmount ?? 0, // React Native does not count
    write: (b) => ws.readyState > 1 || ws.send(/** @type {Uint8Array<ArrayBuffer>} */ (b)), // a browser logs each write to a closing socket
  };
  ws.onmessage = ({ data }) => pipe.onbytes(data.buffer ? data : new Uint8Array(data));
  await open(new Promise((resolve, reject) => {
    ws.onopen = resolve;
    let cause = ""; // Node names it in the error, React Native in a close event right after that, and a browser nowhere
    // An error ends the connection too, because the WebSocket of Node 22 emits no close event after it.
    ws.onerror = ws.onclose = (/** @type {any} */ { code = 1006, reason, message }) => {
      cause ||= message || reason;
      queueMicrotask(() => reject(new Error(cause ? `${node}: ${cause}` : explain(node))));
      pipe.onend(code, reason);
    };
  }), ws, signal);
  return pipe;
}

let failures = 0, avoidUntil = 0, /** @type {Promise<any>} */ attempt = Promise.resolve();
/** Whether the last attempt succeeded without a pinned certificate, so that the next node probably needs none either. */
let isPublic = false;

/**
 * Opens a WebTransport session. Returns undefined if the browser or the node lacks support, and for five minutes after two failures.
 * Attempts are queued, because browsers delay a handshake for each one that is pending or has failed.
 * @param {string} node @param {string} app @param {AbortSignal} signal @param {string} [hash] @param {number} [timeout] for the handshake
 * @returns {Promise<Pipe | undefined>}
 */
export async function openWebTransport(node, app, signal, hash, timeout) {
  if (!globalThis.WebTransport || Date.now() < avoidUntil) return;
  let /** @type {any} */ session;
  const start = (url = node.replace(/^http:/, "https:")) => {
    session?.close();
    session = new WebTransport(url + "/connect/" + app, /** @type {any} */ ({
      protocols: ["trunkline.v1"],
      ...hash && { serverCertificateHashes: [{ algorithm: "sha-256", value: Uint8Array.from(atob(hash), (c) => c.charCodeAt(0)) }] },
    }));
    session.closed.catch(() => {});
  };

  // The fetch takes three round trips on a new connection, so the first attempt after a success starts its handshake early, outside the queue.
  /** @type {Response | void | Promise<Response | void>} */
  let answer = fetch(node + "/webtransport.json", { signal: timeoutSignal(OPEN_TIME) }).catch(() => {});
  try {
    if (isPublic) {
      isPublic = false;
      start();
      answer = await Promise.race([answer, session.ready.then(() => new Response("{}"))]);
    }
  } catch {
    session = undefined; // the node may have been down for a moment, so try again once it responds
  }
  answer = await answer;
  if (!answer) return session?.close(); // an unreachable node does not count as a WebTransport failure, and delays no other attempt

  return attempt = attempt.then(async () => {
    if (Date.now() < avoidUntil) return session?.close();
    try {
      if (!answer.ok) throw new Error(); // the caller falls back to a WebSocket
      const { url, certificateHash } = await answer.json();
      hash ??= certificateHash;
      if (url || !session) start(url); // a node that pins its certificate also names a URL
      const pipe = await pipeOf(session, signal, timeout);
      failures = 0;
      isPublic = !url;
      return pipe;
    } catch {
      session?.close();
      if (!signal.aborted && ++failures > 1) failures = 0, avoidUntil = Date.now() + AVOID_TIME;
    }
  });
}

/**
 * Waits until a session is ready, and opens its stream.
 * @param {WebTransport} session @param {AbortSignal} signal @param {number} [timeout]
 * @returns {Promise<Pipe>}
 */
async function pipeOf(session, signal, timeout) {
  const { readable, writable } = await open(session.ready.then(() => session.createBidirectionalStream()), session, signal, timeout);
  const stream = writable.getWriter(), /** @type {any} */ duplex = session.datagrams;
  // Safari has only `createWritable`, and older browsers have only `writable`.
  const datagrams = (duplex.createWritable?.() ?? duplex.writable).getWriter();
  let waiting = 0;
  /** @type {Pipe} */
  const pipe = {
    transport: "webtransport", onbytes() {}, onend() {}, waiting: () => waiting,
    write(b) {
      waiting += b.length;
      stream.write(b).then(() => waiting -= b.length, () => {});
    },
    datagram(b) {
      if (/** @type {number} */ (datagrams.desiredSize) > -MAX_DATAGRAMS) datagrams.write(b).catch(() => {});
    },
    close() {
      const timer = setTimeout(() => session.close(), OPEN_TIME); // a silent node never confirms the end of the stream
      stream.close().catch(() => {}).then(() => (clearTimeout(timer), session.close()));
    },
  };
  /** @param {ReadableStream<Uint8Array>} from @param {boolean} datagram */
  const read = (from, datagram) => from.pipeTo(new WritableStream({ write: (b) => pipe.onbytes(b, datagram) })).catch(() => {});
  read(duplex.readable, true);
  read(readable, false).then(() => pipe.onend(1006, ""));
  // A browser drops the session of a closed tab without a close code, or silently, so announce the end to the node.
  // Unlike Close, GoAway lets the page's other listeners send a final message.
  const leave = () => pipe.write(encode({ type: GO_AWAY, code: 1001 }));
  globalThis.addEventListener?.("pagehide", leave);
  session.closed.catch(() => {}).then(() => {
    globalThis.removeEventListener?.("pagehide", leave);
    pipe.onend(1006, "");
  });
  return pipe;
}
