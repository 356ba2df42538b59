// Runs several calls of a bucket in one round trip. sdk/store/postgres_calls.go has similar statements, and
// docs/internals/design/store.md explains them.

/**
 * @typedef {object} Call
 * @property {"create" | "delete" | "read" | "list"} op
 * @property {string} folder
 * @property {string} [name]
 * @property {Uint8Array} [data] the content of a new file
 * @property {string} [other] the file at which a create peeks. For a listing, a pattern: it peeks at the last file that matches
 * @property {Call} [first] another create, which takes effect together with this one
 * @property {Call[]} [lookups] reads and listings that run after this create's commit
 */

/**
 * @typedef {object} Answer
 * @property {Buffer[]} values the names of a listing, the file of a read, or what a successful create has peeked at
 * @property {boolean} [tooLarge] whether a read must be repeated in a statement of its own
 * @property {Answer[]} [lookups]
 */

/** @typedef {{ text: string, values: unknown[] }} Statement its values lack the prefix, which is $1 */

/** The most bytes of file content that one statement with several calls may write or read in total. */
export const MAX_BATCH_BYTES = 1 << 20;
const MAX_INT = 2 ** 31 - 1;
/** The lock_timeout of a statement with several writes, which limits how long one call's locked row can hold up the others. */
const SHARED_LOCK_TIMEOUT = "500ms";
/** The error codes of a table that does not show xmax: an unknown column, an unsupported feature and a missing privilege. */
const XMAX_REFUSALS = ["42703", "0A000", "42501"];

/**
 * A suffix that makes a SELECT fail in a read-only transaction, and so on any standby. A backend that acted on a stale answer could rewind
 * a room. The suffix adds no row and needs no privilege. Behind PgBouncer, a separate statement could reach another server.
 */
export const ON_PRIMARY = " UNION ALL SELECT NULL WHERE set_config('transaction_read_only', 'off', true) = 'on'";
/** The error codes with which a read-only server refuses a write and ON_PRIMARY, respectively. */
export const READ_ONLY_CODES = ["25006", "25001"];

/**
 * The SQL that turns the JSON list of calls in $2 into rows. The prefix in $1 is a column, so that the planner looks up whole keys and
 * never scans a prefix.
 */
const CALLS = `SELECT $1::text AS prefix, * FROM json_to_recordset($2::text::json)
  AS c (number int, op text, folder text, name text, other text, start int, size int)`;

/** An expression that lets the client get the transaction's warnings, one of which reports a canceled commit. */
export const SHOW_WARNINGS = "set_config('client_min_messages', 'warning', true)";

/** A condition that makes the transaction compress its rows with LZ4, because pglz can take most of the server's CPU time. */
const USE_LZ4 = "AND set_config('default_toast_compression', 'lz4', true) <> ''";

/**
 * Returns the statement for reads and listings. Each of its rows has a call's number, followed by a file's content or a listed name. The
 * name at which a listing peeks is followed by a zero byte and the content. A file that exceeds its call's size is left out, and a read then
 * has its number negated. OFFSET 0 keeps the planner from turning the lookups into a join, for which it could read the whole index. The
 * redundant BETWEEN keeps it from scanning a table whose statistics know only one room.
 * @param {string} table
 */
const lookups = (table) => `WITH "Calls" AS (${CALLS})
  SELECT CASE WHEN octet_length(f.data) > c.size THEN int4send(-c.number) ELSE int4send(c.number) || f.data END AS answer
  FROM "Calls" c, LATERAL (SELECT data FROM ${table} WHERE (prefix, folder, name) = (c.prefix, c.folder, c.name) OFFSET 0) f WHERE c.op = 'read'
  UNION ALL SELECT int4send(c.number) || convert_to(f.name, 'UTF8')
    || CASE WHEN f.name = f.peeked AND octet_length(f.data) <= c.size THEN decode('00', 'hex') || f.data ELSE '' END
  FROM "Calls" c, LATERAL (SELECT name, data, max(name) FILTER (WHERE name ~ c.other) OVER () AS peeked FROM ${table}
    WHERE (prefix, folder) = (c.prefix, c.folder) AND folder BETWEEN c.folder AND c.folder OFFSET 0) f WHERE c.op = 'list'${ON_PRIMARY}`;

/**
 * Returns the statement for creates and deletes. It yields a row for each new file, with the call's number and the result of the subquery
 * `peeked`, and skips a file that exists. $3 is an optional lock timeout, and $4 is the content of all new files.
 * Without any lock timeout, a statement that its client has abandoned could hold a connection forever. The order prevents deadlocks.
 * ANY rules out a merge join on the index's first column, without which the planner never considers reading the whole index.
 * @param {string} table @param {string} peeked @param {string} settings further conditions
 */
const writes = (table, peeked, settings) => `WITH "Calls" AS (${CALLS}
    WHERE set_config('lock_timeout', coalesce(nullif($3::text, ''), nullif(current_setting('lock_timeout'), '0'), '10s'), true) <> ''
    AND ${SHOW_WARNINGS} <> '' ${settings}
    ORDER BY folder COLLATE "C", name COLLATE "C"),
  "Deleted" AS (DELETE FROM ${table} f USING "Calls" c
    WHERE c.op = 'delete' AND f.prefix = ANY (ARRAY[c.prefix]) AND (f.folder, f.name) = (c.folder, c.name))
  INSERT INTO ${table} AS created (prefix, folder, name, data)
  SELECT prefix, folder, name, substring($4::bytea FROM start + 1 FOR size) FROM "Calls" WHERE op = 'create'
  ON CONFLICT (prefix, folder, name) DO NOTHING
  RETURNING (SELECT int4send(c.number) || coalesce(${peeked}, '') FROM "Calls" c WHERE (c.folder, c.name) = (created.folder, created.name)) AS answer`;

/**
 * Returns the subquery with which a create reads the content of its call's file `other`, unless that is being deleted. It runs after the
 * row's insert, but sees the snapshot from the statement's start, so only xmax shows a deletion since then.
 * @param {string} table
 */
const peek = (table) => `(SELECT f.data FROM ${table} f WHERE (f.prefix, f.folder, f.name) = (created.prefix, created.folder, c.other) AND f.xmax = '0')`;

/** @param {Call} call */
export const isWrite = ({ op }) => op === "create" || op === "delete";

/** Returns a write and the one that goes with it. @param {Call} call */
export const writesOf = (call) => call.first ? [call.first, call] : [call];

/** Views bytes as a Buffer, because some drivers return a Uint8Array. @param {Uint8Array} bytes */
export const asBuffer = (bytes) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);

/**
 * Runs a batch of bucket calls in one round trip, and turns its rows into an answer for each call. A row has a call's number as an int32,
 * and then one of its values.
 */
export class CallRunner {
  usesLZ4 = false;
  #lookups;
  #writes;
  #query;
  /** Whether the table shows the column xmax. It is true until a write finds that it does not, as with a view. */
  #hasXmax = true;

  /**
   * @param {string} table the quoted name
   * @param {(statement: Statement, next?: Statement) => Promise<any[]>} query commits a statement, runs the next, and returns the rows of both
   */
  constructor(table, query) {
    const writesWith = (/** @type {string} */ settings) => ({
      peeking: writes(table, peek(table), settings), blind: writes(table, "NULL::bytea", settings),
    });
    this.#lookups = lookups(table);
    this.#writes = { lz4: writesWith(USE_LZ4), plain: writesWith("") };
    this.#query = query;
  }

  /**
   * Returns an answer for each call, in order. The calls must be either all reads and listings, or all creates and deletes of different files.
   * @param {Call[]} calls @returns {Promise<Answer[]>}
   */
  async execute(calls) {
    const writes = isWrite(calls[0]) ? calls.flatMap(writesOf) : [], lookups = writes.length ? calls.flatMap((call) => call.lookups ?? []) : calls;
    const lookUp = lookups.length ? this.#lookUp(lookups, writes.length) : undefined;
    const rows = await (writes.length ? this.#write(writes, calls.length > 1, lookUp) : this.#query(/** @type {Statement} */ (lookUp)));

    const all = [...writes, ...lookups];
    /** @type {Answer[]} */
    const answers = all.map(() => ({ values: [] }));
    for (const row of rows) {
      const bytes = asBuffer(row.answer), number = bytes.readInt32BE(), answer = answers[Math.abs(number) - 1];
      answer.values.push(bytes.subarray(4));
      answer.tooLarge = number < 0;
    }
    if (all.length === calls.length) return answers;

    const answerTo = (/** @type {Call} */ call) => answers[all.indexOf(call)];
    return calls.map((call) => ({ ...answerTo(call), lookups: call.lookups?.map(answerTo) }));
  }

  /** @param {Call[]} calls @param {number} earlier how many calls precede them @returns {Statement} */
  #lookUp(calls, earlier) {
    const maxFile = calls.length > 1 ? Math.floor(MAX_BATCH_BYTES / calls.length) : MAX_INT;
    return { text: this.#lookups, values: [JSON.stringify(calls.map((call, i) => ({ number: earlier + i + 1, ...call, size: maxFile })))] };
  }

  /** @param {Call[]} calls @param {boolean} isShared whether several callers wait for them @param {Statement} [next] */
  async #write(calls, isShared, next) {
    const { peeking, blind } = this.usesLZ4 ? this.#writes.lz4 : this.#writes.plain, data = Buffer.concat(calls.flatMap((call) => call.data ?? []));
    const values = [encodeWrites(calls), isShared ? SHARED_LOCK_TIMEOUT : "", data];

    try {
      if (this.#hasXmax) return await this.#query({ text: peeking, values }, next);
    } catch (error) {
      if (!XMAX_REFUSALS.includes(Object(error).code)) throw error;
    }

    // The table does not show xmax, so write without peeking, and do so from now on.
    const rows = await this.#query({ text: blind, values }, next);
    this.#hasXmax = false;
    return rows;
  }
}

/**
 * Encodes calls as JSON, each with its number, and with the offset and size of its data instead of the data. It avoids array parameters,
 * which pg would send as text of twice the size.
 * @param {Call[]} calls
 */
function encodeWrites(calls) {
  let end = 0;
  return JSON.stringify(calls.map(({ op, folder, name, other, data }, i) => {
    const start = end, size = data?.length ?? 0;
    end += size;
    return { number: i + 1, op, folder, name, other, start, size };
  }));
}
