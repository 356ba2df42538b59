// The bucket in a table of PostgreSQL. sdk/store/postgres.go has the same table and statements.

import { checkOptions, checkText, warnOnce } from "../checks.js";
import { RECORD_NAME } from "./files.js";
import { refuseHiddenLocation } from "./location.js";
import { allowPeeks } from "./peek.js";
import { createPrivately, publicRoles } from "./postgres-access.js";
import { Batches } from "./postgres-batches.js";
import { CallRunner, ON_PRIMARY, READ_ONLY_CODES, SHOW_WARNINGS, asBuffer } from "./postgres-calls.js";
import { abandon, cancelIfAbandoned, countCanceledCommits, failIfCanceled } from "./postgres-cancel.js";
import { isOriginalPool, queryNamed } from "./postgres-named.js";
import { queryScript } from "./postgres-script.js";
import { Queue } from "../collections/queue.js";
import { ID_FOLDER, ID_NAME, SetupError } from "./store.js";
/** @import { CreateAndPeek, ListAndPeek } from "./peek.js" */
/** @import { Call, Statement } from "./postgres-calls.js" */
/** @import { Bucket, ReadOnlyBucket } from "./store.js" */

/**
 * A Pool of the package pg, or anything else that runs each statement in a transaction of its own, on the primary server.
 * @typedef {{ query(text: string, values: any[]): Promise<{ rows: any[] }> }} PostgresPool
 */

/**
 * @typedef {object} PostgresOptions
 * @property {string} [prefix] separates the stores that share a table, such as "chess". It has at most 1,024 bytes
 * @property {string} [table] the table's name in lower case, optionally after a schema and a dot. The default is "trunkline_files"
 */

const MAX_PREFIX = 1024;
const TABLE_PATTERN = /^([a-z_][a-z0-9_]{0,62}\.)?[a-z_][a-z0-9_]{0,62}$/;
/** The most times that a statement is repeated after serialization failures, which occur at isolation levels above READ COMMITTED. */
const MAX_SERIALIZATION_FAILURES = 100;
const COLUMNS = "(prefix text, folder text, name text, data bytea NOT NULL, PRIMARY KEY (prefix, folder, name))";
const PREPARE_TIMEOUT_MS = 10_000;
const PRIMARY_ADVICE = "connect to the primary, or list all hosts in the URL and add target_session_attrs=read-write";

/** @param {string} table the quoted name */
const statements = (table) => ({
  createTable: `CREATE TABLE IF NOT EXISTS ${table} ${COLUMNS}`,
  createPrivately: createPrivately(table, COLUMNS),
  publicRoles: publicRoles(table),
  revokeFrom: `REVOKE ALL ON ${table} FROM `,
  setLogged: `ALTER TABLE ${table} SET LOGGED`,
  inspect: `SELECT CASE
    WHEN current_setting('synchronous_commit') = 'off' THEN 'asynchronous'
    WHEN to_regclass('${table}') IS NULL THEN 'missing'
    WHEN (SELECT relpersistence FROM pg_class WHERE oid = to_regclass('${table}')) <> 'p' THEN 'unlogged'
    ELSE 'ready' END AS state`,
  // An operator's own choice of compression stands.
  offersLZ4: "SELECT name FROM pg_settings WHERE name = 'default_toast_compression' AND source = 'default' AND 'lz4' = ANY (enumvals)",
  read: `SELECT data FROM ${table} WHERE prefix = $1 AND folder = $2 AND name = $3`,
  list: `SELECT name FROM ${table} WHERE prefix = $1 AND folder = $2`,
  folders: `SELECT DISTINCT folder FROM ${table} WHERE prefix = $1`,
  // Insert and delete a row. That changes nothing, but it is a write, so its commit waits until synchronous standbys have all earlier
  // commits.
  flush: `DO $$ BEGIN
    PERFORM ${SHOW_WARNINGS};
    INSERT INTO ${table} (prefix, folder, name, data) VALUES ('', 'flush', txid_current()::text, '');
    DELETE FROM ${table} WHERE prefix = '' AND folder = 'flush' AND name = txid_current()::text;
    END $$`,
});

/**
 * Returns a bucket in a table of PostgreSQL. Its first call creates the table if that is missing, closes it to public roles, and
 * refuses a database that could lose or hide a commit. Calls that wait for a connection share one statement, so many rooms need only a
 * small pool.
 * @param {PostgresPool} pool @param {PostgresOptions} [options] @returns {Bucket}
 */
export function postgresBucket(pool, options = {}) {
  const { prefix, table } = checkArguments(pool, options), quoted = `"${table.replace(".", '"."')}"`, sql = statements(quoted);
  guardPool(pool);
  countCanceledCommits(pool);
  const withPrefix = (/** @type {Statement} */ { text, values }) => ({ text, values: [prefix, ...values] });
  const runner = new CallRunner(quoted, (statement, next) => queryNow(pool, () => (
    next ? queryScript(pool, withPrefix(statement), withPrefix(next)) : queryNamed(pool, statement.text, [prefix, ...statement.values])
  )));
  const batches = new Batches(runner, (use) => inTurn(pool, use));

  /** @type {Promise<void> | undefined} */
  let prepared;
  const whenPrepared = () => prepared ??= withTimeout(prepare(pool, sql, runner)).catch((error) => {
    prepared = undefined;
    throw error;
  });
  const run = (/** @type {Call} */ call) => whenPrepared().then(() => batches.run(call));

  /** @type {CreateAndPeek} */
  async function createAndPeek(folder, name, data, other = "", { first, looksAfter } = {}) {
    const { values: [peeked], lookups: [listing, id] = [] } = await run({
      op: "create", folder, name, data: data instanceof Uint8Array ? data : Buffer.from(data), other,
      first: first && { op: "create", folder, ...first },
      lookups: looksAfter && isOriginalPool(pool) ? [{ op: "list", folder }, { op: "read", folder: ID_FOLDER, name: ID_NAME }] : undefined,
    });
    const after = listing && { files: listing.values.map(String), storeID: id.tooLarge ? undefined : id.values[0] };
    if (peeked) return { created: true, peeked: peeked.length ? peeked : undefined, after };
    // The file exists, but its create may have been canceled before a standby had it. Wait for the standbys, since the caller relies on it.
    await query(pool, sql.flush);
    return { created: false };
  }

  /** @type {ListAndPeek} */
  async function listAndPeek(folder) {
    const { values } = await run({ op: "list", folder, other: RECORD_NAME.source }), contents = new Map();
    const files = values.map((value) => {
      const end = value.indexOf(0), name = String(end < 0 ? value : value.subarray(0, end));
      if (end >= 0) contents.set(name, value.subarray(end + 1));
      return name;
    });
    return { files, contents };
  }

  /** @type {Bucket} */
  const bucket = {
    location: `${table}/${prefix}`,
    create: async (folder, name, data) => (await createAndPeek(folder, name, data)).created,
    read: async (folder, name) => (await run({ op: "read", folder, name })).values[0],
    list: async (folder) => (await run({ op: "list", folder })).values.map(String),
    delete: async (folder, name) => void await run({ op: "delete", folder, name }),
    folders: () => whenPrepared().then(() => query(pool, sql.folders + ON_PRIMARY, [prefix])).then((rows) => rows.map((row) => row.folder)),
    readOnly: readOnlyBucket(sql, (text, ...values) => query(pool, text, [prefix, ...values])), // `run` would create the table
  };
  allowPeeks(bucket, createAndPeek, listAndPeek);
  return refuseHiddenLocation(prefix, bucket);
}

/** @param {ReturnType<typeof statements>} sql @param {(text: string, ...values: unknown[]) => Promise<any[]>} run @returns {ReadOnlyBucket} */
function readOnlyBucket(sql, run) {
  return {
    async read(folder, name) {
      const [row] = await run(sql.read, folder, name);
      return row && asBuffer(row.data);
    },
    list: async (folder) => (await run(sql.list, folder)).map((row) => row.name),
    folders: async () => (await run(sql.folders)).map((row) => row.folder),
  };
}

/** @param {PostgresPool} pool @param {PostgresOptions} options */
function checkArguments(pool, options) {
  if (typeof pool?.query !== "function") throw new TypeError("invalid pool: pass a Pool of the package pg, or an object with query(text, values)");
  if (typeof options !== "object" || !options) throw new TypeError('invalid options of postgresBucket: pass an object such as { prefix: "chess" }');
  checkOptions("postgresBucket", options, ["prefix", "table"]);

  const { prefix = "", table = "trunkline_files" } = options;
  if (checkText("prefix", prefix, 0, MAX_PREFIX).includes(0)) throw new TypeError("invalid prefix: remove its NUL characters");
  if (typeof table !== "string" || !TABLE_PATTERN.test(table)) {
    throw new TypeError("invalid table: use NAME or SCHEMA.NAME, each of up to 63 lower-case letters, digits and underscores");
  }
  return { prefix, table };
}

/**
 * Queues statements for a Pool of pg, in order. The pool's own queue ends each wait after connectionTimeoutMillis, so on a slow database a
 * commit would lose its place again and again. Here a wait times out only if no statement has succeeded for that long.
 */
class StatementQueue {
  #free;
  #timeoutMs;
  #succeededAt = -Infinity;
  /** @type {Queue<{ since: number, resolve(value?: unknown): void, reject(error: Error): void }>} */
  #waiters = new Queue();
  /** @type {NodeJS.Timeout | undefined} */
  #timer;

  /** @param {number} connections @param {number} timeoutMs 0 for no limit */
  constructor(connections, timeoutMs = 0) {
    this.#free = connections;
    this.#timeoutMs = timeoutMs;
  }

  /** @template T @param {() => Promise<T>} statement @returns {Promise<T>} */
  async run(statement) {
    if (this.#free > 0) this.#free--;
    else await this.#awaitTurn();

    try {
      const result = await statement();
      this.#succeededAt = performance.now();
      return result;
    } finally {
      const next = this.#waiters.shift();
      if (next) next.resolve();
      else this.#free++;
    }
  }

  #awaitTurn() {
    return new Promise((resolve, reject) => {
      this.#waiters.push({ since: performance.now(), resolve, reject });
      if (this.#timeoutMs && !this.#timer) this.#expire();
    });
  }

  #expire() {
    this.#timer = undefined;
    for (let oldest; (oldest = this.#waiters.peek());) {
      const left = Math.max(oldest.since, this.#succeededAt) + this.#timeoutMs - performance.now();
      if (left > 0) {
        this.#timer = setTimeout(() => this.#expire(), left).unref();
        return;
      }
      this.#waiters.shift()?.reject(new Error(`wait for a connection: no statement has succeeded for ${this.#timeoutMs} ms`));
    }
  }
}

/** The StatementQueue of each pool, which all buckets of that pool share. @type {WeakMap<PostgresPool, StatementQueue>} */
const statementQueues = new WeakMap();

/**
 * Gives a Pool of pg its listeners and a StatementQueue, and warns if it lacks timeouts. The pool's defaults would turn an outage
 * of the database into one of the backend.
 * @param {any} pool
 */
function guardPool(pool) {
  if (!("idleCount" in pool && pool.options)) return;

  // Ignore the error that the pool emits when it drops a broken idle connection. Without a listener, that error ends the process.
  if (!pool.listenerCount("error")) pool.on("error", () => {});
  if (pool.listeners?.("release").includes(cancelIfAbandoned) === false) pool.on("release", cancelIfAbandoned);
  const { max, connectionTimeoutMillis } = pool.options;
  if (max && !statementQueues.has(pool)) statementQueues.set(pool, new StatementQueue(max, connectionTimeoutMillis));

  if (pool.options.connectionTimeoutMillis && pool.options.query_timeout) return;
  warnOnce("trunkline: the pool of postgresBucket can wait forever for a server that has vanished; set its connectionTimeoutMillis and query_timeout");
}

/**
 * Waits for a turn in the pool's queue, runs a statement, and returns its rows.
 * @param {PostgresPool} pool @param {string} text @param {unknown[]} [values]
 */
const query = (pool, text, values = []) => inTurn(pool, () => queryNow(pool, () => pool.query(text, values)));

/**
 * Calls `use` when the pool has a connection for it, or at once if the pool has no StatementQueue, and returns the result.
 * @template T @param {PostgresPool} pool @param {() => Promise<T>} use
 */
const inTurn = (pool, use) => statementQueues.get(pool)?.run(use) ?? use();

/** @param {PostgresPool} pool @param {() => Promise<{ rows: any[] }>} send */
async function queryNow(pool, send) {
  // Allow one retry after a read-only error for each idle connection, and one more. A Pool of pg closes a connection whose statement has
  // failed, and after a switchover all of its connections may lead to a standby.
  const maxDiscarded = (Object(pool).idleCount ?? 0) + 1;
  for (let failures = 0, discarded = 0; ;) {
    try {
      const { rows } = await failIfCanceled(pool, send);
      if (!Array.isArray(rows)) throw new SetupError("the pool's query returned no rows; make it resolve to { rows }, as pg does");
      return rows;
    } catch (cause) {
      abandon(cause);
      const { code } = Object(cause), rolledBack = code === "40001";
      if (rolledBack && failures < MAX_SERIALIZATION_FAILURES) failures++;
      else if (!READ_ONLY_CODES.includes(code)) throw cause;
      else if (discarded < maxDiscarded) discarded++;
      else throw new SetupError(`the server is a standby or read-only, so its data may be stale; ${PRIMARY_ADVICE}`, { cause });
    }
  }
}

/**
 * Returns an error's message, or else its code, or else the error itself. A refused connection to a host name with several addresses has
 * a code, but no message.
 * @param {any} error
 */
const reason = (error) => error?.message || error?.code || error;

/** Names the likely fix for a database that cannot be queried. @param {any} error */
function adviceFor(error) {
  const code = String(error?.code);
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") return "use a host name that the database's certificate has";
  if (code === "CERT_HAS_EXPIRED" || code === "CERT_NOT_YET_VALID") return "check the database's certificate and this machine's clock";

  // For other certificate errors, advise adding the CA. Unlike psql, the driver pg verifies the certificate with sslmode=require too.
  if (/CERT|SIGNATURE/.test(code)) {
    return "the database's certificate is not trusted, so download your provider's CA certificate, and add sslrootcert=FILE to the URL";
  }
  if (/channel_binding/.test(error?.message)) return "turn on TLS and SCRAM passwords at the database, or remove that parameter";
  if (/does not support SSL/.test(error?.message)) return "turn on TLS at the database, or set sslmode=disable in the URL";
  return "make sure that it runs, and check the address and the credentials";
}

/** @param {PostgresPool} pool @param {ReturnType<typeof statements>} sql @param {CallRunner} runner */
async function prepare(pool, sql, runner) {
  const inspect = () => query(pool, sql.inspect + ON_PRIMARY).then(([row]) => row.state, (cause) => {
    if (cause instanceof SetupError) throw cause;
    throw new SetupError(`query the database: ${reason(cause)}; ${adviceFor(cause)}`, { cause });
  });

  let state = await inspect(), createError;
  if (state === "missing") {
    // Create the table, and inspect it again even after an error. The statement fails if another backend has just created the table.
    createError = await query(pool, sql.createPrivately).then(() => "it is still missing", reason);
    state = await inspect();
  }

  /** @type {Record<string, string>} */
  const refusals = {
    asynchronous: "synchronous_commit is off, so a crash would lose commits; run ALTER ROLE ... SET synchronous_commit = on for this backend's role",
    missing: `create the table: ${createError}; let its owner run ${sql.createTable}, and grant SELECT, INSERT and DELETE on it`,
    unlogged: `the table is unlogged, so a crash would empty it; run ${sql.setLogged}`,
  };
  if (state !== "ready") throw new SetupError(refusals[state]);
  await closeToPublic(pool, sql);
  runner.usesLZ4 = await query(pool, sql.offersLZ4).then((rows) => rows.length > 0, () => false);
}

/** @param {PostgresPool} pool @param {ReturnType<typeof statements>} sql */
async function closeToPublic(pool, sql) {
  const findRoles = async () => (await query(pool, sql.publicRoles)).map((row) => row.grantee).join(", ");
  const found = await findRoles();
  if (!found) return;

  // Only the result counts: the statement fails if another backend runs it too, and has no effect unless this role owns the table.
  await query(pool, sql.revokeFrom + found).catch(() => {});
  const left = await findRoles();
  if (left) throw new SetupError(`the rooms are open to ${left}; let the table's owner run ${sql.revokeFrom}${left}`);
}

/** @param {Promise<void>} preparing @returns {Promise<void>} */
function withTimeout(preparing) {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new SetupError("the database does not respond; check its address and the firewall")), PREPARE_TIMEOUT_MS);
    preparing.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
