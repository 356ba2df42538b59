// The actions of named_test.go. Each takes the database's URL and the name of a new table.

import assert from "node:assert/strict";
import pg from "pg";
import { openPostgresPool, postgresBucket } from "../../sdk/js/backend/backend.js";
import { PLAN_LIFETIME } from "../../sdk/js/backend/store/postgres-named.js";

const OPTIONS = { max: 1, connectionTimeoutMillis: 30_000, query_timeout: 30_000, allowExitOnIdle: true };
const COLUMNS = "(prefix text, folder text, name text, data bytea NOT NULL, PRIMARY KEY (prefix, folder, name))";
/** The statements for writes and for lookups. */
const STATEMENTS = 2;

const newPool = (url, options) => new pg.Pool({ connectionString: url, ...OPTIONS, ...options });
const preparedOn = async (pool) => (await pool.query("SELECT * FROM pg_prepared_statements")).rows;

/** Makes each kind of call, in a way that fails if a create is lost or runs twice. */
async function useFile(bucket, folder = "room-1") {
  assert.equal(await bucket.create(folder, "a", Buffer.from(bucket.location)), true);
  assert.equal(String(await bucket.read(folder, "a")), bucket.location);
  assert.deepEqual(await bucket.list(folder), ["a"]);
  await bucket.delete(folder, "a");
  assert.deepEqual(await bucket.list(folder), []);
}

export async function namesDirectly(url, table) {
  for (const pool of [newPool(url), newPool(url, { pipeline: true }), openPostgresPool(pg, url, OPTIONS)]) {
    await pool.query("DO $$ BEGIN END $$"); // loading PL/pgSQL adds its settings to the list
    const settings = async () => (await pool.query("SELECT name, setting FROM pg_settings")).rows, before = await settings();
    const bucket = postgresBucket(pool, { table });
    for (let i = 0; i < PLAN_LIFETIME; i++) await useFile(bucket);
    const prepared = await preparedOn(pool);
    assert.equal(prepared.length, STATEMENTS);
    // The server makes five custom plans before it considers the generic one.
    for (const { generic_plans, custom_plans } of prepared) assert.ok(generic_plans > PLAN_LIFETIME && custom_plans === "5");
    assert.deepEqual(await settings(), before);
  }
}

/** The pooler must have one server connection. */
export async function namesNothing(url, table) {
  for (const pool of [newPool(url), openPostgresPool(pg, url, OPTIONS)]) {
    await useFile(postgresBucket(pool, { table }));
    assert.deepEqual(await preparedOn(pool), []);
    await pool.end();
  }
}

export async function sharesPool(url, table) {
  const pool = newPool(url), copy = await import("../../sdk/js/backend/store/postgres-named.js?copy");
  const buckets = [postgresBucket(pool, { table }), postgresBucket(pool, { table: `${table}_2` })];
  for (const bucket of [...buckets, ...buckets]) await useFile(bucket);
  assert.equal((await preparedOn(pool)).length, 2 * STATEMENTS);

  for (const { queryNamed } of [copy, await import("../../sdk/js/backend/store/postgres-named.js")]) {
    assert.deepEqual((await queryNamed(pool, "SELECT $1::int AS n", [7])).rows, [{ n: 7 }]);
  }
  assert.equal((await preparedOn(pool)).length, 2 * STATEMENTS + 1);
}

export async function needsProcessID(url, table) {
  const pool = newPool(url).on("connect", (client) => delete client.processID);
  await useFile(postgresBucket(pool, { table }));
  assert.deepEqual(await preparedOn(pool), []);
}

export async function passesStrings(url, table) {
  let batches = 0;
  const textOnly = (query) => function (text, ...rest) {
    assert.equal(typeof text, "string");
    if (text.startsWith('WITH "Calls"')) batches++;
    return query.call(this, text, ...rest);
  };
  class Client extends pg.Client {}
  Client.prototype.query = textOnly(pg.Client.prototype.query);
  const patched = newPool(url), inner = newPool(url);
  patched.query = textOnly(patched.query);
  const patchesClients = newPool(url).on("connect", (client) => client.query = textOnly(client.query));

  class Pool extends pg.Pool {}
  Pool.prototype.query = textOnly(pg.Pool.prototype.query);
  const proxied = new Proxy(newPool(url), { get: (pool, key) => key === "query" ? textOnly(pool.query.bind(pool)) : pool[key] });
  const subclassed = new Pool({ connectionString: url, ...OPTIONS }), adapter = { query: textOnly(inner.query.bind(inner)) };

  for (const pool of [patched, patchesClients, newPool(url, { Client }), subclassed, proxied, adapter]) {
    batches = 0;
    await useFile(postgresBucket(pool, { table }));
    assert.equal(batches, 5);
  }
}

export async function survivesDiscard(url, table) {
  for (const discard of [() => "DISCARD ALL", (prepared) => `DEALLOCATE ${prepared.find(({ statement }) => statement.includes("INSERT")).name}`]) {
    const pool = newPool(url), bucket = postgresBucket(pool, { table });
    await useFile(bucket);
    pool.on("remove", () => assert.fail("the pool has closed its connection"));
    await pool.query(discard(await preparedOn(pool)));
    await useFile(bucket);
    await pool.query("DISCARD ALL");
    await useFile(bucket);
    assert.deepEqual(await preparedOn(pool), []);
  }
}

export async function survivesRestore(url, table) {
  const pool = newPool(url, { allowExitOnIdle: false }), admin = newPool(url), bucket = postgresBucket(pool, { table });
  await useFile(bucket);
  await admin.query(`DROP TABLE ${table}; CREATE TABLE ${table} (data bytea NOT NULL, name text, folder text, prefix text, PRIMARY KEY (prefix, folder, name))`);
  await useFile(bucket);

  const [{ pid }] = (await pool.query("SELECT pg_backend_pid() AS pid")).rows, removed = new Promise((resolve) => pool.once("remove", resolve));
  await admin.query("SELECT pg_terminate_backend($1)", [pid]);
  await removed;
  await useFile(bucket);
  assert.equal((await preparedOn(pool)).length, STATEMENTS);
  await pool.end();
}

export async function survivesFailedParse(url, table) {
  const pool = newPool(url), admin = newPool(url), bucket = postgresBucket(pool, { table });
  await bucket.list("room-1");
  for (let i = 0; i < 2; i++) {
    await admin.query(`ALTER TABLE ${table} RENAME TO ${table}_away`);
    await assert.rejects(useFile(bucket), { code: "42P01" });
    await assert.rejects(useFile(bucket), { code: "42P01" });
    await admin.query(`ALTER TABLE ${table}_away RENAME TO ${table}`);
    await useFile(bucket);
    assert.equal((await preparedOn(pool)).length, STATEMENTS);
  }
}

export async function survivesForbiddenProbe(url, table) {
  await newPool(url).query(`CREATE ROLE ${table}; CREATE TABLE ${table} ${COLUMNS}; GRANT ALL ON ${table} TO ${table};
    REVOKE EXECUTE ON FUNCTION pg_backend_pid FROM PUBLIC`);
  await namesNothing(`${url}&options=-crole%3D${table}`, table);
}

/** Returns the nodes of a plan that read the table or its index. */
const scansOf = (node, table) => [
  ...(node["Relation Name"] === table || node["Index Name"]) && !["ModifyTable", "Bitmap Heap Scan"].includes(node["Node Type"]) ? [node] : [],
  ...(node.Plans ?? []).flatMap((child) => scansOf(child, table)),
];

/** Returns a check of the plans that the server executes, as auto_explain reports them to the pool's only connection. */
async function watchPlans(pool, table) {
  const plans = [];
  pool.on("connect", (client) => client.on("notice", ({ message }) => plans.push(JSON.parse(message.slice(message.indexOf("{"))))));
  await pool.query("LOAD 'auto_explain'; SET auto_explain.log_level = warning; SET auto_explain.log_format = json; SET auto_explain.log_min_duration = 0");

  return async (bucket, when) => {
    plans.length = 0;
    await Promise.all([useFile(bucket), useFile(bucket, "room-2")]);
    const batches = plans.splice(0).filter((plan) => plan["Query Text"].startsWith('WITH "Calls"'));
    assert.equal(batches.length, 5);
    for (const { Plan: plan } of batches) {
      // A write deletes and peeks by the whole key. A lookup reads by the whole key, and lists by its first two columns.
      const columns = scansOf(plan, table).map((scan) => scan["Index Cond"]?.match(/\((prefix|folder|name) = /g).length ?? 0);
      assert.deepEqual(columns, plan.Operation === "Insert" ? [3, 3] : [3, 2], `${when}: ${JSON.stringify(scansOf(plan, table))}`);
    }
  };
}

export async function keepsIndexLookups(url, name) {
  const starts = {
    new: () => [],
    vacuumed: (table) => [`VACUUM ANALYZE ${table}`],
    tiny: (table) => [`INSERT INTO ${table} VALUES ('', 'room-0', 'a', '')`, `VACUUM ANALYZE ${table}`],
    emptied: (table) => [`INSERT INTO ${table} VALUES ('', 'room-0', 'a', '')`, `DELETE FROM ${table}`, `VACUUM (TRUNCATE false) ${table}`],
    "one room": (table) => [`INSERT INTO ${table} SELECT '', 'room-0', i, '' FROM generate_series(1, 50) i`, `ANALYZE ${table}`],
  };
  for (const [start, statementsFor] of Object.entries(starts)) {
    const table = `${name}_${start.replace(" ", "_")}`, admin = newPool(url), pool = newPool(url), bucket = postgresBucket(pool, { table });
    await admin.query(`CREATE TABLE ${table} ${COLUMNS} WITH (autovacuum_enabled = off)`);
    for (const statement of statementsFor(table)) await admin.query(statement);

    const checkPlans = await watchPlans(pool, table);
    const outlivePlans = async () => {
      for (let i = 0; i < PLAN_LIFETIME; i += 5) await useFile(bucket); // five statements each
    };
    const cachePlans = async () => {
      for (let i = 0; i < 7; i++) await useFile(bucket);
    };
    const countCustomPlans = async () => (await preparedOn(pool)).map((statement) => statement.custom_plans);
    const grow = `INSERT INTO ${table} SELECT '', 'other-' || i / 4, i, '' FROM generate_series(1, 20000) i`;

    // Each round caches plans for a small table, which then grows without an ANALYZE that would invalidate them.
    for (const shrink of [[], [`TRUNCATE ${table}`, `VACUUM ANALYZE ${table}`]]) {
      for (const statement of shrink) await admin.query(statement);
      await cachePlans();
      await admin.query(grow);
      await outlivePlans();
      const before = await countCustomPlans();
      await checkPlans(bucket, `${start} table, grown after [${shrink}]`);
      assert.deepEqual(await countCustomPlans(), before, "the checked plans must be the cached ones");
      await admin.query(`ANALYZE ${table}`);
      await checkPlans(bucket, `${start} table, analyzed after [${shrink}]`);
    }

    assert.equal((await preparedOn(pool)).length, STATEMENTS);
    await pool.query("DEALLOCATE ALL");
    await checkPlans(bucket, `${start} table, with unnamed statements`);
  }
}
