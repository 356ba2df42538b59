// Sends two statements in one message. A pooler gives the whole message to one server, which runs the statements in order.

/** @import { Statement } from "./postgres-calls.js" */

/**
 * Commits a write, then runs a lookup with a new snapshot, and returns the rows of both. After an error, the write may have taken effect.
 * @param {any} pool a Pool of pg, which closes the connection of a failed query, and so never reuses an aborted transaction
 * @param {Statement} write @param {Statement} lookup @returns {Promise<{ rows: any[] }>}
 */
export async function queryScript(pool, write, lookup) {
  /** @type {{ rows: any[] }[]} */
  const results = await pool.query(`BEGIN; ${inline(write)}; COMMIT; ${inline(lookup)}`);
  return { rows: results.flatMap(({ rows }) => rows) };
}

/** A message with several statements cannot have parameters. @param {Statement} statement */
const inline = ({ text, values }) => text.replace(/\$(\d+)/g, (_, number) => literalOf(values[number - 1]));

/** The form E'…' does not depend on the setting standard_conforming_strings. @param {unknown} value */
function literalOf(value) {
  const text = Buffer.isBuffer(value) ? `\\x${value.toString("hex")}` : String(value);
  return `E'${text.replace(/['\\]/g, "$&$&")}'`;
}
