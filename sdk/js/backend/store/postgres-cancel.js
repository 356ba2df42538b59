// Cancels a statement that has timed out, as Go's drivers do. pg only closes the connection, which a server does not notice while it
// waits for a lock or a standby. Every retry would then occupy another of the server's connections.
//
// It also fails a statement whose wait for a standby was canceled, by anyone. PostgreSQL reports that as a success with a warning.

import net from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";

const CANCEL_REQUEST_CODE = 80877102;
const CANCEL_TIMEOUT_MS = 2000;

/** Reports whether an error comes from pg's `query_timeout`, which has no code. @param {any} error */
export const isTimeout = (error) => error?.message === "Query read timeout";

/** The timeouts of the buckets' statements. The pool's other users keep pg's behavior. @type {WeakSet<object>} */
const abandoned = new WeakSet();

/**
 * Marks the statement that failed with this error for cancellation, if it timed out.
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

/** The number of canceled waits for a standby that each pool's connections have reported. @type {WeakMap<object, number>} */
const canceledCommits = new WeakMap();

/** Listens to the warnings of a Pool or Client of pg. An adapter without events cannot report any. @param {any} pool */
export function countCanceledCommits(pool) {
  if (canceledCommits.has(pool) || typeof pool.on !== "function") return;
  canceledCommits.set(pool, 0);

  /** @param {{ routine?: string }} notice its message may be translated, but not its routine */
  function count({ routine }) {
    if (routine === "SyncRepWaitForLSN") canceledCommits.set(pool, Number(canceledCommits.get(pool)) + 1);
  }
  pool.on("notice", count);
  pool.on("acquire", (/** @type {any} */ client) => {
    if (!client.listeners("notice").includes(count)) client.on("notice", count);
  });
}

/**
 * Runs a statement, and rejects if a commit was canceled meanwhile. `pool.query` does not say which connection it has used, so a
 * statement can fail for another one's cancellation. Its caller then retries, as after a lost connection.
 * @template T @param {object} pool @param {() => Promise<T>} statement
 */
export async function failIfCanceled(pool, statement) {
  const before = canceledCommits.get(pool), result = await statement();
  if (canceledCommits.get(pool) === before) return result;
  throw new Error("a commit was canceled while it waited for a standby, so a failover could lose it");
}
