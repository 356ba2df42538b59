//go:build e2e

package postgres

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/pgtest"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/test/testnet"
)

// recipe follows docs/operations/standby.md, with the page's own text.
type recipe struct {
	t       *testing.T
	page    string
	servers map[string]*pgtest.Server // by region
	admins  map[string]*sql.DB
	primary atomic.Pointer[pgtest.Server] // where the backends' DNS name points
}

// block returns the page's only block of code that contains a text.
func (r *recipe) block(text string) string {
	var found []string
	for _, match := range regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(r.page, -1) {
		if strings.Contains(match[1], text) {
			found = append(found, match[1])
		}
	}
	if len(found) != 1 {
		r.t.Fatalf("the page has %d blocks with %q", len(found), text)
	}
	return found[0]
}

// run sends the statements one by one, as psql does.
func (r *recipe) run(region, statements string) {
	for statement := range strings.Lines(strings.TrimSpace(statements)) {
		_, err := r.admins[region].ExecContext(harness.Context(r.t), statement)
		harness.Check(r.t, err)
	}
}

func (r *recipe) await(region, what, condition string) {
	harness.WaitFor(r.t, what, func() (holds bool) {
		return r.admins[region].QueryRowContext(harness.Context(r.t), condition).Scan(&holds) == nil && holds
	})
}

func (r *recipe) add(region string, server *pgtest.Server) {
	r.servers[region], r.admins[region] = server, openDB(r.t, server.URL)
}

// connecting puts a primary's address and a standby's name into a text of the page.
func (r *recipe) connecting(text, primary, standby string) string {
	host, port := r.servers[primary].Address()
	text = regexp.MustCompile(`host=10\.0\.0\.\d port=5432`).ReplaceAllString(text, "host="+host+" port="+port)
	return regexp.MustCompile(`application_name=\w+`).ReplaceAllString(text, "application_name="+standby)
}

func (r *recipe) startPrimary(region string) {
	server := startServer(r.t)
	access := "host postgres postgres 127.0.0.0/8 scram-sha-256\n" + strings.ReplaceAll(r.block("host replication"), "10.0.0.0/24", "127.0.0.0/8")
	harness.Check(r.t, os.WriteFile(filepath.Join(server.DataDir, "pg_hba.conf"), []byte(access), 0o600))
	r.add(region, server)
	r.run(region, r.block("CREATE ROLE"))
	harness.Check(r.t, server.Restart(harness.Context(r.t)))
	r.primary.Store(server)
}

func (r *recipe) addStandby(primary, region string) {
	command := regexp.MustCompile(`pg_basebackup --pgdata \S+ (.*)\\\n\s*--dbname '(.*)'`).FindStringSubmatch(r.block("pg_basebackup"))
	if command == nil {
		r.t.Fatal("the page's pg_basebackup has another form")
	}
	args := append(strings.Fields(command[1]), "--dbname", r.connecting(command[2], primary, region))
	standby, err := r.servers[primary].StartStandby(harness.Context(r.t), "REPLICATOR_PASSWORD", args...)
	harness.Check(r.t, err)
	r.t.Cleanup(standby.Close)
	r.add(region, standby)
	list := strings.Trim(r.block("pg_stat_replication"), " ;\n")
	r.await(primary, "the standby to count", fmt.Sprintf("SELECT sync_state = 'quorum' FROM (%s) s WHERE application_name = '%s'", list, region))
}

// detach disconnects a standby, and returns how far it has got.
func (r *recipe) detach(region string) (position int64) {
	r.run(region, r.block("primary_conninfo = ''"))
	harness.WaitFor(r.t, "the standby to disconnect", func() bool {
		err := r.admins[region].QueryRowContext(harness.Context(r.t), r.block("pg_last_wal_receive_lsn")).Scan(&position)
		if !errors.Is(err, sql.ErrNoRows) {
			harness.Check(r.t, err)
		}
		return err == nil
	})
	return position
}

// failOver returns the region of the new primary, and that of its standby.
func (r *recipe) failOver(first, second string) (primary, standby string) {
	primary, standby = first, second
	if r.detach(first) < r.detach(second) {
		primary, standby = second, first
	}
	r.run(primary, r.block("pg_promote"))
	r.run(standby, r.connecting(r.block("primary_conninfo = 'host"), primary, standby))
	r.primary.Store(r.servers[primary])
	return primary, standby
}

// backendURL returns the page's DATABASE_URL. In place of its DNS name, it has a port that leads each new connection to the primary.
func (r *recipe) backendURL() string {
	listener := testnet.Listen(r.t)
	harness.Go(r.t, func(ctx context.Context) {
		context.AfterFunc(ctx, func() { listener.Close() })
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go forward(conn, net.JoinHostPort(r.primary.Load().Address()))
		}
	})
	_, url, _ := strings.Cut(strings.TrimSpace(r.block("DATABASE_URL=")), "=")
	return strings.Replace(url, "db.example.com", listener.Addr().String(), 1)
}

func forward(client net.Conn, address string) {
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	go func() {
		defer server.Close()
		_, _ = io.Copy(server, client)
	}()
	_, _ = io.Copy(client, server)
}

// expectAllStored ends the load, and compares the store with what was sent.
func (g *game) expectAllStored(finishLoad func()) {
	finishLoad()
	g.waitForMessages(g.messages.Load())
	g.increment(harness.Context(g.t)) // its commit includes the last messages
	saved, err := store.ReadRoom(g.t.Context(), store.Postgres{DB: openDB(g.t, g.url), Prefix: "counter"}, room.String())
	harness.Check(g.t, err)
	var stored counts
	harness.Check(g.t, json.Unmarshal(saved.Content, &stored))
	if want := (counts{Requests: g.requests.Load(), Messages: g.messages.Load()}); stored != want {
		g.t.Errorf("the store has %+v, want %+v", stored, want)
	}
}

// The first backend dies with its region, so only the standbys have the room. The second one lives through a promotion.
//
// Rule copy.7: With the manual's synchronous standbys, the loss of the primary loses and repeats nothing that was acknowledged.
func TestPromotedStandbyHasEverythingAcknowledged(t *testing.T) {
	t.Parallel()
	testenv.CountsMessages(t)
	page, err := os.ReadFile("../../docs/operations/standby.md")
	harness.Check(t, err)
	r := &recipe{t: t, page: string(page), servers: map[string]*pgtest.Server{}, admins: map[string]*sql.DB{}}
	r.startPrimary("fra")
	r.addStandby("fra", "iad")
	r.addStandby("fra", "syd")

	g := &game{t: t, node: harness.NewServe(t).Start(), app: harness.NewApp("counter"), url: r.backendURL()}
	backend := g.startBackend("Go")
	g.token = g.app.IssueToken(t, g.node, "ann")
	finish := g.startLoad()
	g.waitForProgress()
	g.startBackend("JavaScript")

	r.detach("iad") // the game goes on without one standby, which then lacks commits
	g.waitForProgress()
	r.detach("syd")
	r.await("fra", "a commit that no standby has", "SELECT count(*) > 0 FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
	r.servers["fra"].Crash()
	backend.Kill()
	primary, standby := r.failOver("iad", "syd")
	if primary != "syd" {
		t.Fatalf("the standby in %s was promoted, although it lags", primary)
	}
	g.waitForProgress()

	r.addStandby(primary, "fra")
	g.waitForProgress()
	r.servers[primary].Crash()
	r.failOver(standby, "fra")
	g.waitForProgress()
	g.expectAllStored(finish)
}
