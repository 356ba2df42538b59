// Keeps other database roles out of the rooms' table. sdk/store/postgres_access.go has the same statements.

/**
 * Returns the query for the roles, other than a table's owner and the current one, that have privileges on it. PUBLIC counts as a role.
 * @param {string} table the quoted name
 */
const others = (table) => `SELECT DISTINCT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS grantee
  FROM pg_class, aclexplode(relacl) WHERE oid = to_regclass('${table}') AND grantee <> relowner AND pg_get_userbyid(grantee) <> current_user`;

/**
 * Returns a statement that creates the table without the grants of the database's default privileges. It fails if the table exists.
 * @param {string} table the quoted name @param {string} columns
 */
export const createPrivately = (table, columns) => `DO $$ DECLARE other text; BEGIN
  CREATE TABLE ${table} ${columns};
  FOR other IN ${others(table)} LOOP EXECUTE 'REVOKE ALL ON ${table} FROM ' || other; END LOOP;
  END $$`;

/**
 * Returns the query for the public roles that can use an existing table: PUBLIC, and those that Supabase, Neon and PostgREST give to
 * web requests. Any other grant may serve a backend or a backup, and row-level security shows that the owner has chosen who gets in.
 * @param {string} table the quoted name
 */
export const publicRoles = (table) => `SELECT grantee FROM (${others(table)}) others
  WHERE grantee IN ('PUBLIC', 'anon', 'anonymous', 'authenticated', 'web_anon')
  AND NOT (SELECT relrowsecurity FROM pg_class WHERE oid = to_regclass('${table}')) ORDER BY grantee`;
