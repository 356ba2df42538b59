//go:build e2e

package postgres

import (
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// A JavaScript backend names its statements only on a direct connection, and nothing else that uses its pool notices.
func TestNamedStatements(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	bouncer := startBouncer(t, server)
	through := func(database string) string { return strings.Replace(bouncer, "/postgres?", "/"+database+"?", 1) }
	for _, test := range []struct{ name, action, url string }{
		{"are used directly", "namesDirectly", server.URL},
		{"are not used in transaction mode", "namesNothing", through("single")},
		{"are not used in session mode", "namesNothing", through("sessions")},
		{"are not used in statement mode", "namesNothing", through("single_statements")},
		{"of two tables and SDKs share a pool", "sharesPool", server.URL},
		{"are hidden from wrappers", "passesStrings", server.URL},
		{"are not used without a process ID", "needsProcessID", server.URL},
		{"may be discarded", "survivesDiscard", server.URL},
		{"survive a new table and connection", "survivesRestore", server.URL},
		{"survive a statement that cannot be parsed", "survivesFailedParse", server.URL},
		{"are not used if the probe is forbidden", "survivesForbiddenProbe", server.URL},
	} {
		t.Run(test.name, func(t *testing.T) {
			harness.Check(t, runInJavaScript(t.Context(), test.action, location{url: test.url, table: strings.ToLower(test.action)}))
		})
	}
}

// Once a table has grown, cached plans look rows up by their key, whatever size and statistics it had when they were first made.
func TestCachedPlansStayIndexLookups(t *testing.T) {
	t.Parallel()
	harness.Check(t, runInJavaScript(t.Context(), "keepsIndexLookups", location{url: startServer(t).URL, table: "files"}))
}
