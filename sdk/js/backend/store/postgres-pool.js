// Opens a Pool of pg that connects as libpq does.

import { isTimeout } from "./postgres-cancel.js";
import { rejectsTransport, withChannelBinding } from "./postgres-client.js";
import { openFailoverPool } from "./postgres-failover.js";
import { parsePostgresURL } from "./postgres-url.js";
/** @import { ClientClass } from "./postgres-client.js" */
/** @import { Server } from "./postgres-url.js" */

const CONNECT_TIMEOUT_MS = 5000;
const QUERY_TIMEOUT_MS = 10_000;
const KEEPALIVE_MS = 30_000;
/** Node probes for another 10 s, so idle connections to a dead primary are closed before a typical failover is complete. */
const FAILOVER_KEEPALIVE_MS = 10_000;

/**
 * Returns a Pool for postgresBucket, with timeouts. The URL means the same as for `psql` and `trunkline store`, including sslmode,
 * sslrootcert, channel_binding, and several hosts with target_session_attrs. An invalid URL throws a TypeError.
 * @template Pool
 * @param {{ Pool: new (options: any) => Pool, Client: new (options: any) => unknown }} pg the default export of the pg package
 * @param {string} url such as postgres://USER:PASSWORD@HOST/DATABASE?sslmode=verify-full
 * @param {Record<string, unknown>} [options] further options of the Pool, such as `max`, which override the URL
 * @returns {Pool}
 */
export function openPostgresPool(pg, url, options = {}) {
  if (typeof pg?.Pool !== "function") throw new TypeError("invalid driver: call openPostgresPool(pg, url) with the default export of the pg package");
  const { client, servers, target, connectTimeoutMs } = parsePostgresURL(url), canFailOver = servers.length > 1;
  const config = {
    ...client, connectionTimeoutMillis: connectTimeoutMs || CONNECT_TIMEOUT_MS, query_timeout: QUERY_TIMEOUT_MS,
    // Idle connections stay open, because a new one takes several round trips.
    idleTimeoutMillis: 0, allowExitOnIdle: true, keepAlive: true, keepAliveInitialDelayMillis: canFailOver ? FAILOVER_KEEPALIVE_MS : KEEPALIVE_MS,
    ...options,
  };
  const driver = { Pool: pg.Pool, Client: client.enableChannelBinding ? withChannelBinding(pg.Client) : pg.Client };
  const { pool, connect } = canFailOver
    ? openFailoverPool(driver, { servers, target, timeoutMs: config.connectionTimeoutMillis || CONNECT_TIMEOUT_MS }, config)
    : openSingleHostPool(driver, servers[0], config);
  const connectOnce = pool.connect.bind(pool);

  // After a timeout, the idle connections may be dead too, and each would cost another timeout.
  pool.on("release", (/** @type {unknown} */ error) => {
    if (!isTimeout(error)) return;
    for (let idle = pool.idleCount; idle > 0; idle--) connectOnce().then((/** @type {any} */ taken) => taken.release(true), () => {});
  });

  if (connect) { // pool.query calls it too
    pool.connect = (/** @type {((error: unknown, client?: unknown, release?: unknown) => void) | undefined} */ done) =>
      done ? void connect().then((opened) => done(undefined, opened, opened.release), done) : connect();
  }
  return pool;
}

/**
 * Returns a Pool, and any function that must replace its `connect`.
 * @param {{ Pool: new (options: any) => any, Client: ClientClass }} driver @param {Server} server @param {Record<string, unknown>} config
 */
function openSingleHostPool(driver, { sslChoices, ...address }, config) {
  let [ssl] = sslChoices;

  class Client extends driver.Client {
    constructor() {
      super({ ...address, ssl, ...config });
    }
  }

  const pool = new driver.Pool({ ...address, ...config, Client }), connectOnce = pool.connect.bind(pool);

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

  return { pool, connect: sslChoices.length > 1 ? connect : undefined };
}
