// Opens a Pool of pg that connects as libpq does.

import { isTimeout } from "./postgres-cancel.js";
import { parsePostgresURL } from "./postgres-url.js";

const CONNECT_TIMEOUT_MS = 5000;
const QUERY_TIMEOUT_MS = 10_000;
const KEEPALIVE_MS = 30_000;

/**
 * Returns a Pool for postgresBucket, with timeouts. The URL means the same as for `psql` and `trunkline store`, including sslmode,
 * sslrootcert and channel_binding. An invalid URL throws a TypeError.
 * @template Pool
 * @param {{ Pool: new (options: any) => Pool, Client: new (options: any) => unknown }} pg the default export of the pg package
 * @param {string} url such as postgres://USER:PASSWORD@HOST/DATABASE?sslmode=verify-full
 * @param {Record<string, unknown>} [options] further options of the Pool, such as `max`, which override the URL
 * @returns {Pool}
 */
export function openPostgresPool(pg, url, options = {}) {
  if (typeof pg?.Pool !== "function") throw new TypeError("invalid driver: call openPostgresPool(pg, url) with the default export of the pg package");
  const { client, sslChoices, connectTimeoutMs } = parsePostgresURL(url);
  const config = {
    ...client, connectionTimeoutMillis: connectTimeoutMs || CONNECT_TIMEOUT_MS, query_timeout: QUERY_TIMEOUT_MS,
    // Idle connections stay open, because a new one takes several round trips.
    idleTimeoutMillis: 0, allowExitOnIdle: true, keepAlive: true, keepAliveInitialDelayMillis: KEEPALIVE_MS, ...options,
  };
  let [ssl] = sslChoices;

  class Client extends /** @type {new (options: any) => any} */ (pg.Client) {
    constructor() {
      super({ ssl, ...config });
      if (client.enableChannelBinding) requireChannelBinding(this.connection);
    }
  }

  /** @type {any} */
  const pool = new pg.Pool({ ...config, Client }), connectOnce = pool.connect.bind(pool);

  // After a timeout, the idle connections may be dead too, and each would cost another timeout.
  pool.on("release", (/** @type {unknown} */ error) => {
    if (!isTimeout(error)) return;
    for (let idle = pool.idleCount; idle > 0; idle--) connectOnce().then((/** @type {any} */ taken) => taken.release(true), () => {});
  });

  /** With sslmode=prefer or allow, switches between TLS and plain text if the server rejects the current choice. */
  async function connect() {
    const other = sslChoices.find((choice) => choice !== ssl);
    try {
      return await connectOnce();
    } catch (error) {
      if (!rejectsTransport(error)) throw error;
    }

    ssl = other ?? ssl;
    return connectOnce().catch((/** @type {unknown} */ error) => {
      [ssl] = sslChoices;
      throw error;
    });
  }

  if (sslChoices.length > 1) {
    pool.connect = (/** @type {((error: unknown, client?: unknown, release?: unknown) => void) | undefined} */ done) =>
      done ? void connect().then((opened) => done(undefined, opened, opened.release), done) : connect();
  }
  return pool;
}

/** Reports whether the server has no TLS, or its pg_hba.conf or a proxy rejects this kind of connection. @param {any} error */
const rejectsTransport = (error) => error?.code === "28000" || /does not support SSL|SSL required/.test(error?.message);

/**
 * Fails a connection unless it authenticates with SCRAM-SHA-256-PLUS. On its own, pg only prefers that, and would send the password to
 * a server that asks for it in plain text. The check wraps `emit`, so that pg never sees a rejected message.
 * @param {any} connection
 */
function requireChannelBinding(connection) {
  const emit = connection.emit.bind(connection);
  let proved = false, failed = false;
  connection.emit = (/** @type {string} */ event, /** @type {any} */ message) => {
    if (event === "error") failed = true;
    if (event === "authenticationSASLFinal") proved = true; // pg verifies the server's signature
    const unbound = event === "authenticationCleartextPassword" || event === "authenticationMD5Password"
      || event === "authenticationSASL" && !(connection.ssl && message.mechanisms.includes("SCRAM-SHA-256-PLUS"))
      || event === "readyForQuery" && (!proved || failed);
    if (!unbound) return emit(event, message);

    connection.stream.destroy();
    return emit("error", new Error("the URL has channel_binding=require, but the server does not use channel binding"));
  };
}
