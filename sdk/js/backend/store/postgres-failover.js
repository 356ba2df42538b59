// Opens a Pool of pg for a URL with several hosts, which follows the host that matches target_session_attrs.

import { READ_ONLY_CODES } from "./postgres-calls.js";
import { isTimeout } from "./postgres-cancel.js";
import { rejectsTransport } from "./postgres-client.js";
import { Host, HostSelector } from "./postgres-hosts.js";
import { Spares } from "./postgres-spares.js";
/** @import { ClientClass } from "./postgres-client.js" */
/** @import { Choice, Session } from "./postgres-hosts.js" */
/** @import { Server } from "./postgres-url.js" */

const SESSION_SQL = "SELECT pg_catalog.pg_is_in_recovery()::text AS standby, pg_catalog.current_setting('transaction_read_only') AS read_only";
/** How long a connection to a standby waits for the next probe. It survives a promotion, and shows that in one round trip instead of seven. */
const KEEP_MS = 5000;

/** @param {any} client @returns {Promise<Session>} */
async function sessionOf(client) {
  const { rows: [row] } = await client.query(SESSION_SQL);
  return { standby: row.standby === "true", readOnly: row.read_only === "on" };
}

/** Holds the options with which a Client connects to one host. */
class Endpoint {
  /** @type {Record<string, unknown>} */
  options;
  #Client;
  #choices;
  #timeoutMs;
  /** The connection of the last probe, if that has found a standby. @type {any} */
  #kept;
  /** @type {NodeJS.Timeout | undefined} */
  #closing;

  /** @param {ClientClass} Client @param {Server} server @param {Record<string, any>} config @param {number} timeoutMs */
  constructor(Client, { sslChoices, ...address }, config, timeoutMs) {
    this.#Client = Client;
    this.#choices = sslChoices.map((ssl) => ({ ...address, ssl, ...config }));
    this.#timeoutMs = timeoutMs;
    [this.options] = this.#choices;
    this.name = `${address.host.includes(":") ? `[${address.host}]` : address.host}:${address.port}`;
  }

  /** Inspects a connection outside the pool. With sslmode=prefer or allow, it also finds out whether to use TLS. */
  inspect() {
    if (this.#kept) return this.#inspectOn(this.#kept);
    const [first, second] = this.#choices;
    return this.#inspectWith(first).catch((error) => second && rejectsTransport(error) ? this.#inspectWith(second) : Promise.reject(error));
  }

  /** @param {Record<string, unknown>} options */
  async #inspectWith(options) {
    const client = new this.#Client({ ...options, connectionTimeoutMillis: this.#timeoutMs, query_timeout: this.#timeoutMs });
    client.on("error", () => this.#close(client)); // a pending call fails too
    try {
      await client.connect();
    } catch (error) {
      this.#close(client);
      throw error;
    }
    this.options = options;
    return this.#inspectOn(client);
  }

  /** @param {any} client */
  async #inspectOn(client) {
    clearTimeout(this.#closing);
    let session;
    try {
      session = await sessionOf(client);
      return session;
    } finally {
      if (session?.standby) this.#keep(client);
      else this.#close(client);
    }
  }

  /** @param {any} client */
  #keep(client) {
    this.#kept = client;
    this.#closing = setTimeout(() => this.#close(client), KEEP_MS).unref();
    client.unref?.();
  }

  /** @param {any} client */
  #close(client) {
    if (this.#kept === client) this.#kept = undefined;
    client.end();
  }
}

/**
 * Returns a Pool, and the function that must replace its `connect`.
 * @param {{ Pool: new (options: any) => any, Client: ClientClass }} driver
 * @param {{ servers: Server[], target: string, timeoutMs: number }} hosts the timeout applies to each host
 * @param {Record<string, any>} config
 */
export function openFailoverPool(driver, { servers, target, timeoutMs }, config) {
  const endpoints = servers.map((server) => new Endpoint(driver.Client, server, config, timeoutMs));
  const hosts = endpoints.map((endpoint) => new Host(endpoint.name, () => endpoint.inspect()));
  const selector = new HostSelector(hosts, target);
  /** The errors of new connections, as opposed to those of the pool itself. @type {WeakSet<object>} */
  const connectErrors = new WeakSet();

  class Client extends driver.Client {
    /** @type {Choice | undefined} */
    choice;
    /** @type {Promise<unknown> | undefined} */
    #opened;

    /** @param {Endpoint} endpoint */
    constructor(endpoint) {
      super(endpoint.options);
      this.on("error", () => selector.distrust(this.choice?.host));
    }

    /** @returns {Promise<unknown>} */
    open() {
      return this.#opened ??= super.connect();
    }

    /** @param {(error?: unknown) => void} done */
    connect(done) {
      this.#connectAndCheck().then(() => done(), (error) => {
        selector.distrust(this.choice?.host);
        connectErrors.add(error);
        this.end();
        done(error);
      });
    }

    async #connectAndCheck() {
      if (!this.choice) throw new Error("the database's host has just failed");
      await this.open();
      if (!this.choice.accepts(await sessionOf(this))) throw new Error(`${this.choice.host.name} no longer matches target_session_attrs=${target}`);
    }
  }

  const spares = endpoints.map((endpoint) => new Spares(() => /** @type {any} */ (new Client(endpoint)), timeoutMs));
  let mostClients = 1;

  /** The pool calls this with `new`. */
  function ChosenClient() {
    const { choice } = selector, index = choice ? hosts.indexOf(choice.host) : 0;
    const client = choice && spares[index].take() || new Client(endpoints[index]);
    client.choice = choice;
    return client;
  }

  const pool = new driver.Pool({ ...config, Client: ChosenClient }), connectOnce = pool.connect.bind(pool);
  pool.on("connect", () => mostClients = Math.max(mostClients, pool.totalCount));
  pool.on("release", (/** @type {any} */ error, /** @type {Client} */ client) => {
    if (isTimeout(error)) selector.noteTimeout(client.choice?.host);
    if (READ_ONLY_CODES.includes(error?.code)) selector.distrust(client.choice?.host);
  });

  async function connect() {
    for (let searched = false; ;) {
      try {
        const client = await connectOnce();
        if (client.choice.host === selector.lastHost) return client;
        client.release(true);
      } catch (error) {
        // The pool wraps the error of a connection that has timed out.
        if (searched || !connectErrors.has(Object(error)) && !connectErrors.has(Object(error).cause)) throw error;
        searched = true;
        await choose();
      }
    }
  }

  async function choose() {
    try {
      await selector.choose();
    } catch (error) {
      for (const [index, host] of hosts.entries()) if (host.result?.session?.standby) spares[index].fill(mostClients);
      throw error;
    }
  }

  return { pool, connect };
}
