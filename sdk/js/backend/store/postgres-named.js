// Runs statements under a name on direct connections, so that PostgreSQL does not plan them for every commit.

import { createHash } from "node:crypto";
import { EventEmitter } from "node:events";

/** The number of statements after which a connection discards its plans, because a plan for a tiny table scans it even when it has grown. */
export const PLAN_LIFETIME = 100;

/** Yields a row on a direct connection. A pooler makes up the process ID that it gives to a client. */
const PROBE = "SELECT WHERE pg_catalog.pg_backend_pid()::text = $1";
/** The error codes of a server that lacks or forbids the probe's function. */
const PROBE_REFUSAL = /^(42|0A)/;
/** The error codes of a missing and a duplicate statement name, as after DISCARD ALL. The statement has had no effect. */
const NAME_ERRORS = ["26000", "42P05"];

/** The pools that have returned to unnamed statements. @type {WeakSet<object>} */
const unnamedPools = new WeakSet();
/** The number of named statements that each direct connection has run. @type {WeakMap<object, number>} */
const executions = new WeakMap();
/** By text. @type {Map<string, string>} */
const names = new Map();

/**
 * Acts like `pool.query(text, values)`, but names the statement on a Pool of pg, until a connection turns out to be pooled or loses a name.
 * @param {any} pool @param {string} text @param {unknown[]} values @returns {Promise<{ rows: any[] }>}
 */
export async function queryNamed(pool, text, values) {
  if (unnamedPools.has(pool) || !isOriginalPool(pool)) return pool.query(text, values);

  // An error fails the statement too, but an unhandled event would end the process. It can come before a promise would resolve.
  const ignore = () => {}, client = await new Promise((resolve, reject) => {
    pool.connect((/** @type {unknown} */ error, /** @type {any} */ acquired) => error ? reject(error) : resolve(acquired.on("error", ignore)));
  });
  const release = (/** @type {unknown} */ error = undefined) => {
    client.off("error", ignore);
    client.release(error);
  };

  try {
    if (executions.has(client) || await acceptsNames(client)) {
      const result = await client.query({ name: nameOf(text), text, values }), count = (executions.get(client) ?? 0) + 1;
      executions.set(client, count);
      if (count % PLAN_LIFETIME) release();
      else client.query("DISCARD PLANS").then(() => release(), release); // the caller need not wait for this round trip
      return result;
    }
  } catch (error) {
    if (!NAME_ERRORS.includes(Object(error).code)) {
      release(error);
      throw error;
    }
  }

  unnamedPools.add(pool);
  release();
  return pool.query(text, values);
}

/** pg does not document `processID`, but offers no other way to detect a pooler. @param {any} client @returns {Promise<boolean>} */
async function acceptsNames(client) {
  if (!client.processID || !hasOriginalQuery(client)) return false;
  try {
    return (await client.query(PROBE, [String(client.processID)])).rows.length === 1;
  } catch (error) {
    if (PROBE_REFUSAL.test(Object(error).code)) return false;
    throw error;
  }
}

/** Reports whether a pool is a Pool of pg whose `query` nobody has replaced. @param {any} pool */
export const isOriginalPool = (pool) => "idleCount" in pool && hasOriginalQuery(pool);

/** Rules out adapters and wrappers, which must get every statement as `query(text, values)`. @param {any} target a pool or a client */
function hasOriginalQuery(target) {
  let base = target;
  while (base && Object.getPrototypeOf(base) !== EventEmitter.prototype) base = Object.getPrototypeOf(base);
  return base !== target && target.query === base?.query;
}

/** A name follows from its text, so different tables and SDK versions never share one. @param {string} text */
function nameOf(text) {
  if (!names.has(text)) names.set(text, `trunkline_${createHash("sha256").update(text).digest("hex").slice(0, 32)}`);
  return names.get(text);
}
