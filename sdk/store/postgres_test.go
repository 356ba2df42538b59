package store

import (
	"database/sql"
	"strings"
	"testing"
)

// The tests with a server are in test/postgres.
func TestPostgresRejectsBadFields(t *testing.T) {
	_, err := Check(t.Context(), Postgres{Prefix: "chess"})
	expectError(t, err, `"trunkline_files/chess": invalid Postgres.DB`)
	for _, table := range []string{"Files", `a"b`, "a'b", "a.b.c", "1a", "a\n", strings.Repeat("a", 64)} {
		_, err := Postgres{DB: new(sql.DB), Table: table}.List(t.Context(), "room-1")
		expectError(t, err, "invalid Postgres.Table")
	}
	for _, prefix := range []string{"a\x00", "\xff", strings.Repeat("a", maxPrefix+1)} {
		_, err := Check(t.Context(), Postgres{DB: new(sql.DB), Prefix: prefix})
		expectError(t, err, "invalid Postgres.Prefix")
	}
}
