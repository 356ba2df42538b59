package store

import (
	"context"
	"fmt"
	"strings"
)

// These SQL statements keep other database roles out of the rooms' table. sdk/js/backend/store/postgres-access.js has the same ones.
const (
	// othersSQL lists the roles, other than the table's owner and the current one, that have privileges on it. PUBLIC counts as a role.
	othersSQL = `SELECT DISTINCT CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END AS grantee
		FROM pg_class, aclexplode(relacl) WHERE oid = to_regclass('{table}') AND grantee <> relowner AND pg_get_userbyid(grantee) <> current_user`
	// createPrivatelySQL creates the table without the grants of the database's default privileges. It fails if the table exists.
	createPrivatelySQL = `DO $$ DECLARE other text; BEGIN
		CREATE TABLE {table} ` + columnsSQL + `;
		FOR other IN ` + othersSQL + ` LOOP EXECUTE 'REVOKE ALL ON {table} FROM ' || other; END LOOP;
		END $$`
	// publicRolesSQL lists the public roles that can use an existing table: PUBLIC, and those that Supabase, Neon and PostgREST give to
	// web requests. Any other grant may serve a backend or a backup, and row-level security shows that the owner has chosen who gets in.
	publicRolesSQL = `SELECT grantee FROM (` + othersSQL + `) others
		WHERE grantee IN ('PUBLIC', 'anon', 'anonymous', 'authenticated', 'web_anon')
		AND NOT (SELECT relrowsecurity FROM pg_class WHERE oid = to_regclass('{table}')) ORDER BY grantee`
	revokeFromSQL = `REVOKE ALL ON {table} FROM `
)

// closeToPublic revokes the privileges of the public roles on the table, and returns an error if any remain.
func (p Postgres) closeToPublic(ctx context.Context) error {
	found, err := p.publicRoles(ctx)
	if found == "" {
		return err
	}

	// Only the result counts: the statement fails if another backend runs it too, and has no effect unless this role owns the table.
	_, _ = p.query(ctx, revokeFromSQL+found)
	left, err := p.publicRoles(ctx)
	if left == "" {
		return err
	}
	return fmt.Errorf("the rooms are open to %s; let the table's owner run %s", left, p.expand(revokeFromSQL+left))
}

func (p Postgres) publicRoles(ctx context.Context) (list string, err error) {
	names, err := asNames(p.query(ctx, publicRolesSQL))
	if err != nil {
		return "", fmt.Errorf("read the table's privileges: %w", err)
	}
	return strings.Join(names, ", "), nil
}
