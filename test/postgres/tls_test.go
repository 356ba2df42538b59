//go:build e2e

package postgres

import (
	"os"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// Hosted databases have certificates from a private CA, and their consoles show URLs with sslmode=require.
func TestErrorsOfTLSNameTheFix(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	with := func(query string) location {
		return location{url: strings.Replace(server.URL, "sslmode=disable", query, 1)}
	}
	expectError(t, runInJavaScript(t.Context(), "check", with("sslmode=require")), "turn on TLS at the database")

	host, _ := server.Address()
	certFile, keyFile, err := harness.WriteCertificate(t.TempDir(), host)
	harness.Check(t, err)
	cert, err := os.ReadFile(certFile)
	harness.Check(t, err)
	key, err := os.ReadFile(keyFile)
	harness.Check(t, err)
	harness.Check(t, server.RestartWithTLS(harness.Context(t), cert, key))

	expectError(t, runInJavaScript(t.Context(), "check", with("sslmode=require")), "add sslrootcert=FILE")
	forBothSDKs(t, "follows the advice", func(t *testing.T, run driver) {
		expectError(t, run(t.Context(), "check", with("sslmode=verify-full")), "add sslrootcert=FILE")
		harness.Check(t, run(t.Context(), "check", with("sslmode=verify-full&sslrootcert="+certFile)))
	})
}
