//go:build e2e

package postgres

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/pgtest"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

// counts is a room's content. Each message holds its own number, and Disorder counts those that came out of turn.
type counts struct{ Requests, Messages, Disorder int64 }

// counterBackend counts POST requests and messages.
type counterBackend struct{ Tunnel, Secret, URL string }

func (b *counterBackend) Run() error {
	db, err := store.OpenPostgres("pgx", b.URL)
	if err != nil {
		return err
	}
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: []string{b.Tunnel}, Plain: true, Secret: sdk.Secret(b.Secret), Store: store.Postgres{DB: db, Prefix: "counter"},
		OnAttached: func(string) { harness.Emit(harness.Event{}) },
	}, sdk.Handlers{
		Load: func(r *sdk.Room) error {
			r.Data = new(counts)
			if r.Saved() == nil {
				return nil
			}
			return json.Unmarshal(r.Saved(), r.Data)
		},
		Message: func(r *sdk.Room, _ *sdk.Session, data []byte) {
			c := r.Data.(*counts)
			c.Messages++
			if string(data) != fmt.Sprint(c.Messages) {
				c.Disorder++
			}
		},
		Request: func(r *sdk.Room, w http.ResponseWriter, req *http.Request, _ sdk.Caller) {
			if req.Method == http.MethodPost {
				r.Data.(*counts).Requests++
			}
			json.NewEncoder(w).Encode(r.Data)
		},
		Save: func(r *sdk.Room) ([]byte, error) { return json.Marshal(r.Data) },
	})
	if err != nil {
		return err
	}
	return backend.Run(context.Background())
}

const (
	room    wire.RoomID = 5
	senders int64       = 4
)

// game is one room under a load of keyed requests and reliable messages.
type game struct {
	t          *testing.T
	node       *harness.Node
	app        harness.App
	url, token string

	requests, messages atomic.Int64 // how many were started
	answered           atomic.Int64
	answers            sync.Map // the request that got each count
}

func (g *game) startBackend(language string) (p *harness.Process) {
	attached := new(eventlog.Log[bool])
	if language == "Go" {
		role := &counterBackend{g.node.Tunnel, g.app.Secret, g.url}
		p = harness.StartRole(g.t, nil, "go-backend", role, func(harness.Event) { attached.Add(true) })
	} else {
		cmd := exec.Command("node", "counter_backend.mjs", g.node.Tunnel, g.app.Secret)
		cmd.Env = append(os.Environ(), "DATABASE_URL="+g.url)
		p = harness.Start(g.t, "js-backend", cmd, func(line string) {
			if line == "attached" {
				attached.Add(true)
			}
		})
	}
	harness.WaitNext(g.t, "the backend to attach", attached)
	return p
}

// call returns the room's counts, or false if the caller must try again.
func (g *game) call(method, key string) (c counts, ok bool) {
	header := http.Header{"Authorization": {"Bearer " + g.token}, "Idempotency-Key": {key}}
	status, body := g.node.Do(method, "http://"+g.node.Client+"/room/"+room.String()+"/count", header, "")
	if status != 0 && status != http.StatusOK && status < http.StatusBadGateway {
		g.t.Errorf("%s %s: %d %s", method, key, status, body)
	}
	return c, status == http.StatusOK && json.Unmarshal([]byte(body), &c) == nil
}

// increment repeats one keyed request until it has an answer.
func (g *game) increment(ctx context.Context) {
	n := g.requests.Add(1)
	for chans.Sleep(ctx, 20*time.Millisecond) { // the caller's rate of requests and retries
		c, ok := g.call(http.MethodPost, fmt.Sprint("key-", n))
		if !ok {
			continue
		}
		if other, taken := g.answers.LoadOrStore(c.Requests, n); taken {
			g.t.Errorf("the requests %d and %d both got the count %d", n, other, c.Requests)
		}
		g.answered.Add(1)
		return
	}
}

// startLoad returns a function that starts nothing new, and waits for the answers to all requests.
func (g *game) startLoad() (finish func()) {
	client := g.app.Connect(g.t, sdk.ClientConfig{Addrs: []string{"ws://" + g.node.Client}, Room: room.String(), Token: g.token})
	harness.WaitNext(g.t, "the client to connect", &client.Connects)
	var finishing atomic.Bool
	var running sync.WaitGroup
	repeat := func(step func(context.Context)) {
		running.Add(1)
		harness.Go(g.t, func(ctx context.Context) {
			defer running.Done()
			for !finishing.Load() && ctx.Err() == nil {
				step(ctx)
			}
		})
	}
	for range senders {
		repeat(g.increment)
	}
	repeat(func(ctx context.Context) {
		if err := client.Send(strconv.AppendInt(nil, g.messages.Add(1), 10)); err != nil && ctx.Err() == nil {
			g.t.Errorf("send a message: %v", err)
		}
		chans.Sleep(ctx, 20*time.Millisecond) // the client's rate of messages
	})
	return func() {
		finishing.Store(true)
		harness.WaitFor(g.t, "the last answers", func() bool { return g.answered.Load() == g.requests.Load() })
		running.Wait()
	}
}

// waitForProgress waits until new requests have been answered and new messages handled.
func (g *game) waitForProgress() {
	answered, messages := g.answered.Load(), g.messages.Load()
	harness.WaitFor(g.t, "new answers", func() bool { return g.answered.Load() > answered+10*senders })
	g.waitForMessages(messages)
}

func (g *game) waitForMessages(count int64) {
	harness.WaitFor(g.t, "the room to handle the messages", func() bool {
		c, _ := g.call(http.MethodGet, "")
		return c.Messages >= count
	})
}

// Rule 25.4: A crash of PostgreSQL loses and repeats nothing that was acknowledged.
func TestEverythingCountsOnceThroughCrashes(t *testing.T) {
	t.Parallel()
	testenv.CountsMessages(t)
	t.Run("directly", func(t *testing.T) {
		t.Parallel()
		server := startServer(t)
		playThroughCrashes(t, server, server.URL)
	})
	t.Run("through PgBouncer", func(t *testing.T) {
		t.Parallel()
		server := startServer(t)
		playThroughCrashes(t, server, startBouncer(t, server)+unprepared)
	})
}

// playThroughCrashes moves a room from Go to JavaScript and back by killing its backend. Each SDK lives through a crash of the
// database. At last a backend is killed while the database is down.
func playThroughCrashes(t *testing.T, server *pgtest.Server, url string) {
	g := &game{t: t, node: harness.NewServe(t).Start(), app: harness.NewApp("counter"), url: url}
	backend := g.startBackend("Go")
	g.token = g.app.IssueToken(t, g.node, "ann")
	finish := g.startLoad()
	for _, language := range []string{"JavaScript", "Go"} {
		g.waitForProgress()
		server.Crash()
		harness.WaitFor(t, "the backend to notice", func() bool { return strings.Contains(backend.Log(), "the store fails") })
		harness.Check(t, server.Restart(harness.Context(t)))
		g.waitForProgress()
		spare := g.startBackend(language)
		backend.Kill()
		backend = spare
	}
	g.waitForProgress()
	g.startBackend("JavaScript")
	server.Crash()
	backend.Kill()
	harness.Check(t, server.Restart(harness.Context(t)))
	g.waitForProgress()
	finish()
	g.waitForMessages(g.messages.Load())
	g.increment(harness.Context(t)) // its commit includes the last messages

	harness.Check(t, server.Restart(harness.Context(t)))
	_, state, err := store.Open(t.Context(), store.Postgres{DB: openDB(t, server.URL), Prefix: "counter"}, room, math.MaxUint64)
	harness.Check(t, err)
	var stored counts
	harness.Check(t, json.Unmarshal(state.Content, &stored))
	if want := (counts{Requests: g.requests.Load(), Messages: g.messages.Load()}); stored != want {
		t.Errorf("the store has %+v, want %+v", stored, want)
	}
	t.Logf("the store has %+v", stored)
}
