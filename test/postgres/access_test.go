//go:build e2e

package postgres

import (
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// The database grants each new table to the roles of its web API, as Supabase does, and to another application.
func TestOtherRolesCannotReadTheRooms(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	db := openDB(t, server.URL)
	execute(t, server.URL, `CREATE ROLE anon; CREATE ROLE "Shop"; CREATE ROLE backend; CREATE ROLE backup;
		ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO anon, "Shop", PUBLIC`)
	asBackend := server.URL + "&options=-crole%3Dbackend"

	expectReaders := func(t *testing.T, table, want string) {
		t.Helper()
		var got string
		harness.Check(t, db.QueryRow(`SELECT coalesce(string_agg(name, ' '), '') FROM unnest(ARRAY['anon', 'Shop', 'backend', 'backup']) name
			WHERE has_table_privilege(name, $1::text, 'SELECT')`, table).Scan(&got))
		if got != want {
			t.Errorf("%q can read the table, want %q", got, want)
		}
	}
	createExisting := func(t *testing.T) {
		execute(t, server.URL, "DROP TABLE IF EXISTS existing; CREATE TABLE existing "+columns+
			"; GRANT SELECT, INSERT, DELETE ON existing TO backend; GRANT SELECT ON existing TO backup")
	}

	forBothSDKs(t, "a new table grants nothing", func(t *testing.T, run driver) {
		execute(t, server.URL, "DROP TABLE IF EXISTS trunkline_files")
		harness.Check(t, run(t.Context(), "check", location{url: server.URL}))
		expectReaders(t, "trunkline_files", "")
	})
	forBothSDKs(t, "an existing table loses only its public roles", func(t *testing.T, run driver) {
		createExisting(t)
		harness.Check(t, run(t.Context(), "check", location{url: server.URL, table: "existing"}))
		expectReaders(t, "existing", "Shop backend backup")
	})
	forBothSDKs(t, "a backend that cannot close the table names the statement", func(t *testing.T, run driver) {
		createExisting(t)
		at := location{url: asBackend, table: "existing"}
		err := run(t.Context(), "check", at)
		if err == nil {
			t.Fatal("the check passed")
		}
		_, advice, _ := strings.Cut(err.Error(), "let the table's owner run ")
		execute(t, server.URL, advice)
		harness.Check(t, run(t.Context(), "check", at))
		expectReaders(t, "existing", "Shop backend backup")
	})
	forBothSDKs(t, "row-level security is left to its policies", func(t *testing.T, run driver) {
		createExisting(t)
		execute(t, server.URL, "ALTER TABLE existing ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON existing TO backend USING (true)")
		harness.Check(t, run(t.Context(), "check", location{url: asBackend, table: "existing"}))
	})
}
