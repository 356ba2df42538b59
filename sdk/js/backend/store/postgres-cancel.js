// Cancels a statement that has timed out, as Go's drivers do. pg only closes the connection, which a server does not notice while it
// waits for a lock or a standby. Every retry would then occupy another of the server's connections.

import net from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";

const CANCEL_REQUEST_CODE = 80877102;
const CANCEL_TIMEOUT_MS = 2000;

/** Reports whether an error comes from pg's `query_timeout`, which has no code. @param {any} error */
export const isTimeout = (error) => error?.message === "Query read timeout";

/** The timeouts of the buckets' statements. The pool's other users keep pg's behavior. @type {WeakSet<object>} */
const abandoned = new WeakSet();

/**
 * Marks the statement that failed with this error for cancellation, if it timed out. Never cancel a statement whose result is still
 * awaited: a canceled wait for a standby reports success.
 * @param {any} error
 */
export function abandon(error) {
  if (isTimeout(error)) abandoned.add(error);
}

/**
 * Handles a Pool's `release` event. It delays the end of a connection that has timed out, because PgBouncer forwards a cancel request
 * only for a connected client.
 * @param {any} error @param {any} client
 */
export function cancelIfAbandoned(error, client) {
  if (!isTimeout(error) || !client.processID) return;

  const end = client.end.bind(client);
  client.end = async (/** @type {unknown} */ done) => {
    await nextTurn(); // the statement's caller gets the error after this event
    if (abandoned.has(error)) await sendCancel(client).catch(() => {});
    return end(done);
  };
}

/** Resolves when the server has handled the request, or cannot be reached. @param {any} client */
async function sendCancel({ host, port, processID, secretKey, connection }) {
  const request = Buffer.alloc(16);
  [request.length, CANCEL_REQUEST_CODE, processID, secretKey].forEach((value, i) => request.writeInt32BE(value, 4 * i));

  // A host name may by now resolve to another server.
  const address = host.startsWith("/") ? { path: `${host}/.s.PGSQL.${port}` } : { host: connection?.stream?.remoteAddress ?? host, port };
  const socket = net.connect(address).setTimeout(CANCEL_TIMEOUT_MS, () => socket.destroy());
  socket.write(request);
  await new Promise((resolve) => socket.on("error", () => {}).on("close", resolve).resume());
}
