//go:build e2e

package postgres

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/pgtest"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

// pair is a primary and its standby.
type pair struct {
	primary, standby *pgtest.Server
	password         string
}

func startPair(t *testing.T) pair {
	primary := startServer(t)
	address, err := url.Parse(primary.URL)
	harness.Check(t, err)
	password, _ := address.User.Password()
	_, err = store.Check(t.Context(), store.Postgres{DB: openDB(t, primary.URL)})
	harness.Check(t, err)

	standby, err := primary.StartStandby(harness.Context(t), password, "--write-recovery-conf", "--checkpoint=fast", "--dbname", primary.URL)
	harness.Check(t, err)
	t.Cleanup(standby.Close)
	return pair{primary, standby, password}
}

// link is a proxy on localhost. While it is partitioned, it discards all data and closes no connection.
type link struct {
	address     string
	partitioned atomic.Bool
}

func startLink(t *testing.T, server *pgtest.Server) *link {
	listener := testnet.Listen(t)
	l := &link{address: listener.Addr().String()}
	harness.Go(t, func(ctx context.Context) {
		context.AfterFunc(ctx, func() { listener.Close() })
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			context.AfterFunc(ctx, func() { client.Close() })
			if upstream, err := net.Dial("tcp", net.JoinHostPort(server.Address())); err == nil {
				context.AfterFunc(ctx, func() { upstream.Close() })
				go l.carry(client, upstream)
				go l.carry(upstream, client)
			}
		}
	})
	return l
}

func (l *link) carry(to io.WriteCloser, from io.Reader) {
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		if !l.partitioned.Load() {
			_, _ = to.Write(buffer[:n])
			if err != nil {
				to.Close()
			}
		}
		if err != nil {
			return
		}
	}
}

// hostCase is a URL without its scheme. It leads to the "primary", to the "standby", or to an "error".
type hostCase struct{ url, want, env string }

func TestHostsAreSelectedAsByPsql(t *testing.T) {
	t.Parallel()
	testenv.NeedTools(t, "psql")
	p := startPair(t)
	host1, port1 := p.primary.Address()
	host2, port2 := p.standby.Address()
	dead := startLink(t, p.primary)
	dead.partitioned.Store(true)
	_, proxyPort, err := net.SplitHostPort(relay(t, p.primary, "127.0.0.1"))
	harness.Check(t, err)

	passwords := filepath.Join(t.TempDir(), "pgpass")
	harness.Check(t, os.WriteFile(passwords, fmt.Appendf(nil, "%s:*:*:*:canary\n%s:*:*:*:%s\n", host2, host1, p.password), 0o600))
	cert, key, err := harness.WriteCertificate(t.TempDir(), host1)
	harness.Check(t, err)
	names := strings.NewReplacer("LOGIN", "postgres:"+p.password, "PRIMARY", host1+":"+port1, "STANDBY", host2+":"+port2,
		"CLOSED", host2+":1", "DEAD", dead.address, "PROXY", "localhost:"+proxyPort, "HOSTS", host2+","+host1, "PORTS", port2+","+port1,
		"WANT", "target_session_attrs", "SECRETS", passwords, "CERT", cert)

	p.compare(t, names, []hostCase{
		{url: "LOGIN@STANDBY,PRIMARY", want: "standby"},
		{url: "LOGIN@PRIMARY,STANDBY?WANT=any", want: "primary"},
		{url: "LOGIN@STANDBY,PRIMARY/postgres?WANT=read-write", want: "primary"},
		{url: "LOGIN@STANDBY,PRIMARY?WANT=primary", want: "primary"},
		{url: "LOGIN@PRIMARY,STANDBY?WANT=read-only", want: "standby"},
		{url: "LOGIN@PRIMARY,STANDBY?WANT=standby", want: "standby"},
		{url: "LOGIN@PRIMARY,STANDBY?WANT=prefer-standby", want: "standby"},
		{url: "LOGIN@CLOSED,PRIMARY?WANT=prefer-standby", want: "primary"},
		{url: "LOGIN@STANDBY,PRIMARY?WANT=read-write&options=-cdefault_transaction_read_only%3Don", want: "error"},
		{url: "LOGIN@STANDBY,CLOSED?WANT=read-write", want: "error"},
		{url: "LOGIN@STANDBY,PRIMARY?WANT=master", want: "error"},
		{url: "LOGIN@[::1]:1,PRIMARY", want: "primary"},
		{url: "LOGIN@DEAD,STANDBY,PRIMARY?WANT=read-write&connect_timeout=2", want: "primary"},
		{url: "LOGIN@PROXY", want: "primary"},
		{url: "LOGIN@STANDBY,PROXY?WANT=read-write", want: "primary"},
		{url: "LOGIN@/postgres?host=HOSTS&port=PORTS&WANT=read-write", want: "primary"},
		{url: "LOGIN@/postgres?host=HOSTS&port=PORTS,1", want: "error"},
		{url: "LOGIN@", env: "PGHOST=HOSTS PGPORT=PORTS PGTARGETSESSIONATTRS=read-write", want: "primary"},
		{url: "postgres@CLOSED,PRIMARY", env: "PGPASSFILE=SECRETS", want: "primary"},
		{url: "postgres@STANDBY,PRIMARY?WANT=read-write", env: "PGPASSFILE=SECRETS", want: "error"},
		{url: "postgres:canary@STANDBY,PRIMARY", want: "error"},
	})

	harness.Check(t, p.primary.RestartWithTLS(harness.Context(t), readFile(t, cert), readFile(t, key)))
	p.compare(t, names, []hostCase{
		{url: "LOGIN@STANDBY,PRIMARY?WANT=read-write", want: "primary"},
		{url: "LOGIN@STANDBY,PRIMARY?sslmode=require", want: "error"},
		{url: "LOGIN@CLOSED,PRIMARY?sslmode=verify-full&sslrootcert=CERT&channel_binding=require", want: "primary"},
	})
	harness.Check(t, p.standby.RestartWithTLS(harness.Context(t), readFile(t, cert), readFile(t, key)))
	p.compare(t, names, []hostCase{
		{url: "LOGIN@STANDBY,PRIMARY?WANT=read-write&sslmode=verify-ca&sslrootcert=CERT", want: "primary"},
		{url: "LOGIN@STANDBY,PRIMARY?WANT=read-write&sslmode=verify-full&sslrootcert=CERT", want: "error"}, // it names only the primary
	})
}

// compare attempts a write with psql, openPostgresPool and the CLI.
func (p pair) compare(t *testing.T, names *strings.Replacer, cases []hostCase) {
	for _, c := range cases {
		address := "postgres://" + names.Replace(c.url)
		for _, args := range [][]string{
			{"psql", "--no-password", "--command", "DELETE FROM trunkline_files WHERE false", address},
			{"node", "bucket.mjs", "libpq-write"},
			{harness.Binary(t), "store", "set-aside", "--store", address, "--prefix", "a", "--to-prefix", "b"},
		} {
			cmd := exec.CommandContext(harness.Context(t), args[0], args[1:]...)
			cmd.Env = append(strings.Fields(names.Replace(c.env)), "DATABASE_URL="+address, "HOME="+t.TempDir())
			out, err := cmd.CombinedOutput()
			got := "primary"
			if strings.Contains(string(out), "in a read-only transaction") || strings.Contains(string(out), "(SQLSTATE 25001)") { // the CLI's first read
				got = "standby"
			} else if err != nil {
				got = "error"
			}
			if got != c.want || strings.Contains(string(out), p.password) || strings.Contains(string(out), "canary") {
				t.Errorf("%s with %+v: got %s: %s", filepath.Base(args[0]), c, got, out)
			}
		}
	}
}

// If Patroni hangs, nothing demotes the former primary. It stays writable, and its commits wait forever for the promoted standby.
//
// Rule 25.17: A backend leaves a primary on which its commits time out for another that accepts writes.
func TestBackendLeavesAPrimaryThatNobodyDemotes(t *testing.T) {
	t.Parallel()
	testenv.CountsMessages(t)
	for sdk := range drivers {
		t.Run(sdk, func(t *testing.T) {
			t.Parallel()
			p := startPair(t)
			execute(t, p.primary.URL, "ALTER SYSTEM SET synchronous_standby_names = '*'")
			harness.Check(t, p.primary.Restart(harness.Context(t)))
			address := fmt.Sprintf("postgres://postgres:%s@%s,%s/postgres?target_session_attrs=read-write",
				p.password, net.JoinHostPort(p.primary.Address()), net.JoinHostPort(p.standby.Address()))

			g := &game{t: t, node: harness.NewServe(t).Start(), app: harness.NewApp("counter"), url: address}
			backend := g.startBackend(sdk)
			g.token = g.app.IssueToken(t, g.node, "ann")
			finish := g.startLoad()
			g.waitForProgress()

			execute(t, p.standby.URL, "SELECT pg_promote()")
			harness.WaitFor(t, "the backend to notice", func() bool { return strings.Contains(backend.Log(), "the store fails") })
			g.waitForProgress()
			g.url = p.standby.URL
			g.expectAllStored(finish)
		})
	}
}

func TestBackendFollowsAPromotion(t *testing.T) {
	t.Parallel()
	testenv.CountsMessages(t)
	for name, fail := range map[string]func(*testing.T, pair, *link){
		"partitioned": func(_ *testing.T, _ pair, l *link) { l.partitioned.Store(true) },
		"demoted":     func(t *testing.T, p pair, _ *link) { becomeStandby(t, p.primary) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startPair(t)
			execute(t, p.primary.URL, "ALTER SYSTEM SET synchronous_standby_names = '*'")
			harness.Check(t, p.primary.Restart(harness.Context(t)))
			first := startLink(t, p.primary)
			address := fmt.Sprintf("postgres://postgres:%s@%s,%s/postgres?target_session_attrs=read-write",
				p.password, first.address, net.JoinHostPort(p.standby.Address()))

			g := &game{t: t, node: harness.NewServe(t).Start(), app: harness.NewApp("counter"), url: address}
			backend := g.startBackend("JavaScript")
			g.token = g.app.IssueToken(t, g.node, "ann")
			finish := g.startLoad()
			g.waitForProgress()

			fail(t, p, first)
			harness.WaitFor(t, "the backend to notice", func() bool { return strings.Contains(backend.Log(), "the store fails") })
			execute(t, p.standby.URL, "SELECT pg_promote()")
			promoted := time.Now()
			g.waitForProgress()
			t.Logf("the room resumed %v after the promotion", time.Since(promoted))

			// A new backend and the CLI start in time, with the default timeouts.
			g.startBackend("JavaScript")
			backend.Kill()
			g.waitForProgress()
			backup := exec.CommandContext(t.Context(), harness.Binary(t), "store", "copy", "--store", address, "--prefix", "counter", "--to", t.TempDir())
			if out, err := backup.CombinedOutput(); err != nil {
				t.Errorf("store copy: %v: %s", err, out)
			}
			g.url = p.standby.URL
			g.expectAllStored(finish)
		})
	}
}
