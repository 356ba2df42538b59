// Runs the batch statements as named statements on direct connections, so that PostgreSQL does not plan them for every commit.
// This happens in the pool's clients, so the pool and its wrappers still get query(text, values).

import { createHash } from "node:crypto";

/** @typedef {(error: any, result?: any) => void} Callback */

/**
 * Settings that last for one transaction, and leave the planner only index lookups. Otherwise it would scan a tiny table, and keep that
 * plan as the table grows. They precede every execution, because the server may plan again at any time. JIT is off because a disabled
 * scan that the planner cannot avoid has a huge cost.
 */
const PLANNER_SETTINGS = `SELECT WHERE set_config('enable_seqscan', 'off', true) || set_config('jit', 'off', true)
  || set_config('plan_cache_mode', 'force_generic_plan', true) = ''`;

/** Yields a row on a direct connection to a server that has the settings. A pooler makes up the process ID that it gives to a client. */
const PROBE = `${PLANNER_SETTINGS} UNION ALL SELECT WHERE pg_catalog.pg_backend_pid()::text = $1`;
/** The error codes of a server that lacks or forbids one of the probe's functions or settings. */
const PROBE_REFUSAL = /^(42|0A)/;

/** The error codes of a missing and a duplicate statement name, as after DISCARD ALL. The statement has had no effect. */
const NAME_ERRORS = ["26000", "42P05"];

/** A name follows from its text, so different tables and SDK versions never share one. @param {string} text */
const nameOf = (text) => `trunkline_${createHash("sha256").update(text).digest("hex").slice(0, 32)}`;
const SETTINGS_NAME = nameOf(PLANNER_SETTINGS);

/** By text. @type {Map<string, string>} */
const names = new Map();
/** @type {WeakSet<object>} */
const watchedPools = new WeakSet();

/** Lets a statement run under a name, and returns its text. Every index scan that can serve it must be a lookup. @param {string} text */
export function named(text) {
  names.set(text, nameOf(text));
  return text;
}

/** Makes a Pool of pg use named statements, until one of its connections turns out to be pooled or loses a statement. @param {any} pool */
export function useNamedStatements(pool) {
  if (watchedPools.has(pool)) return;
  watchedPools.add(pool);

  const shared = { usesNames: true }, seen = new WeakSet();
  pool.on?.("acquire", (/** @type {any} */ client) => {
    if (!shared.usesNames || seen.has(client)) return;
    seen.add(client);
    if (!isPlainClient(client)) return;

    const session = new Session(client, shared);
    client.query = (/** @type {any[]} */ ...args) => session.query(args);
  });
}

/** Rules out pg-native, and a client whose `query` is overridden and so may expect a string. @param {any} client */
function isPlainClient(client) {
  let definitions = 0;
  for (let owner = client; owner; owner = Object.getPrototypeOf(owner)) if (Object.hasOwn(owner, "query")) definitions++;
  return definitions === 1 && Boolean(client.processID && client.connection?.parse && client.constructor.Query);
}

/** One connection's use of named statements. */
class Session {
  #client;
  #shared;
  #isDirect = false;
  #hasSettings = false;

  /** @param {any} client @param {{ usesNames: boolean }} shared by the pool's connections */
  constructor(client, shared) {
    this.#client = client;
    this.#shared = shared;
  }

  /** Replaces the client's `query`. It changes only the calls that the pool makes for a named statement. @param {any[]} args */
  query(args) {
    const [text, values, done] = args, name = this.#shared.usesNames && typeof done === "function" && names.get(text);
    if (!name) return this.#send(...args);

    /** @type {Callback} */
    const finish = (error, results) => {
      if (!NAME_ERRORS.includes(error?.code)) return done(error, results?.at(-1));
      this.#shared.usesNames = false;
      this.#send(...args);
    };
    if (this.#isDirect) return void this.#send(this.#withSettings({ name, text, values }, finish));

    return this.#send(PROBE, [String(this.#client.processID)], /** @type {Callback} */ (error, result) => {
      if (error && !PROBE_REFUSAL.test(error.code)) return done(error);
      this.#isDirect = result?.rows.length === 1;
      this.#shared.usesNames &&= this.#isDirect;
      this.query(args);
    });
  }

  /** @param {unknown[]} args */
  #send(...args) {
    return Object.getPrototypeOf(this.#client).query.apply(this.#client, args);
  }

  /**
   * Returns a query that runs PLANNER_SETTINGS first. Both precede one Sync message, so they share a transaction and a round trip.
   * @param {{ name: string, text: string, values: unknown[] }} statement @param {Callback} done gets the results of both
   */
  #withSettings(statement, done) {
    const query = new this.#client.constructor.Query(statement, done), submit = query.submit;
    query.submit = (/** @type {any} */ connection) => {
      connection.stream.cork?.();
      try {
        if (!this.#hasSettings) connection.parse({ name: SETTINGS_NAME, text: PLANNER_SETTINGS });
        this.#hasSettings = true;
        connection.bind({ statement: SETTINGS_NAME });
        connection.execute({});
        return submit.call(query, connection);
      } finally {
        connection.stream.uncork?.();
      }
    };
    return query;
  }
}
