//go:build e2e

package postgres

import (
	"context"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/pgtest"
)

// urlCase is a URL without its scheme and password. If want is not empty, the URL must fail, in JavaScript with that text.
type urlCase struct{ url, want, env string }

func TestURLMeansTheSameInPostgresPoolAndStoreList(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	_, err := store.Check(t.Context(), store.Postgres{DB: openDB(t, server.URL)})
	harness.Check(t, err)
	execute(t, server.URL, `CREATE ROLE "a@b" LOGIN SUPERUSER PASSWORD 'p/+ %#?@:é'`)

	host, _ := server.Address()
	own, key, err := harness.WriteCertificate(t.TempDir(), host, "::1")
	harness.Check(t, err)
	other, _, err := harness.WriteCertificate(t.TempDir(), host)
	harness.Check(t, err)
	address, err := url.Parse(server.URL)
	harness.Check(t, err)
	login, ipv4 := address.User.String()+"@", relay(t, server, "127.0.0.1")
	names := strings.NewReplacer(login, login, "DB", login+address.Host+"/postgres", "HOST", address.Host, "OWN", own, "OTHER", other,
		"UNLISTED", login+ipv4, "NAME", login+strings.Replace(ipv4, "127.0.0.1", "localhost", 1))

	compareURLs(t, names, []urlCase{
		{url: "DB"},
		{url: "DB?sslmode=require", want: "turn on TLS"},
		{url: "DB?channel_binding=require", want: "channel_binding"},
		{url: "a@b:p%2F+%20%25%23%3F%40:%C3%A9@HOST/postgres?pgbouncer=true"},
		{url: "a%40b@HOST/postgres", env: "PGPASSWORD=p/+ %#?@:é"},
		{url: "DB?search_path=missing", want: "no schema"},
	})

	const onlyTLS = "hostssl all \"a@b\" all password\nhostssl all all all scram-sha-256\n"
	harness.Check(t, os.WriteFile(filepath.Join(server.DataDir, "pg_hba.conf"), []byte(onlyTLS), 0o600))
	harness.Check(t, server.RestartWithTLS(harness.Context(t), readFile(t, own), readFile(t, key)))
	cases := []urlCase{
		{url: "DB"},
		{url: "DB?sslmode=allow"},
		{url: "DB?sslmode=disable", want: "no encryption"},
		{url: "DB?sslmode=require&channel_binding=require"},
		{url: "a%40b@HOST/postgres?channel_binding=require", env: "PGPASSWORD=p/+ %#?@:é", want: "channel_binding"},
		{url: "DB?sslmode=require&sslrootcert=OTHER", want: "not trusted"},
		{url: "DB?sslmode=require&sslrootcert=system", want: "not trusted"},
		{url: "DB", env: "PGSSLMODE=verify-full", want: "not trusted"},
		{url: "DB?sslmode=verify-full&sslrootcert=OWN"},
		{url: "NAME?sslmode=verify-full&sslrootcert=OWN"},
		{url: "UNLISTED?sslmode=verify-ca&sslrootcert=OWN"},
		{url: "UNLISTED?sslmode=verify-full&sslrootcert=OWN", want: "host name"}, // although the certificate names localhost
	}
	if probe, err := net.Listen("tcp", "[::1]:0"); err == nil {
		probe.Close()
		cases = append(cases, urlCase{url: login + relay(t, server, "::1") + "?sslmode=verify-full&sslrootcert=OWN"})
	}
	compareURLs(t, names, cases)
}

func compareURLs(t *testing.T, names *strings.Replacer, cases []urlCase) {
	for _, c := range cases {
		address := "postgres://" + names.Replace(c.url)
		for _, args := range [][]string{{"node", "bucket.mjs", "libpq"}, {harness.Binary(t), "store", "list", "--store", address}} {
			cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
			cmd.Env = []string{"DATABASE_URL=" + address, "HOME=" + t.TempDir(), c.env}
			out, err := cmd.CombinedOutput()
			if (err != nil) != (c.want != "") || args[0] == "node" && !strings.Contains(string(out), c.want) {
				t.Errorf("%s with %+v: got %v: %s", filepath.Base(args[0]), c, err, out)
			}
		}
	}
}

// relay returns an address on ip that leads to the server.
func relay(t *testing.T, server *pgtest.Server, ip string) string {
	listener, err := net.Listen("tcp", net.JoinHostPort(ip, "0"))
	harness.Check(t, err)
	harness.Go(t, func(ctx context.Context) {
		context.AfterFunc(ctx, func() { listener.Close() })
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go forward(conn, net.JoinHostPort(server.Address()))
		}
	})
	return listener.Addr().String()
}

func readFile(t *testing.T, name string) []byte {
	data, err := os.ReadFile(name)
	harness.Check(t, err)
	return data
}
