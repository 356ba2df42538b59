//go:build e2e

package node

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/fake/membucket"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/test/bubble"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// storeFault decides the result of a call to the store. size is -1 for a read.
type storeFault func(ctx context.Context, size int) error

// probedBucket counts its reads and writes, and passes them through its fault.
type probedBucket struct {
	membucket.Bucket
	fault         atomic.Pointer[storeFault]
	calls, writes atomic.Int64
}

func (b *probedBucket) before(ctx context.Context, size int) error {
	b.calls.Add(1)
	if fault := b.fault.Load(); fault != nil {
		return (*fault)(ctx, size)
	}
	return nil
}

func (b *probedBucket) Read(ctx context.Context, folder, name string) ([]byte, error) {
	if err := b.before(ctx, -1); err != nil {
		return nil, err
	}
	return b.Bucket.Read(ctx, folder, name)
}

func (b *probedBucket) Create(ctx context.Context, folder, name string, data []byte) error {
	b.writes.Add(1)
	if err := b.before(ctx, len(data)); err != nil {
		return err
	}
	return b.Bucket.Create(ctx, folder, name, data)
}

// polledGame is an app on three nodes, whose backends share a store.
type polledGame struct {
	t      *testing.T
	nodes  harness.Cluster
	app    harness.App
	bucket probedBucket
}

func startPolledGame(t *testing.T) *polledGame {
	g := &polledGame{t: t, nodes: harness.NewCluster(t, 3, harness.NewServe).Start(), app: harness.NewApp("game")}
	g.nodes.WaitHealthy()
	return g
}

// startBackend attaches a backend to the first of the nodes that is up.
func (g *polledGame) startBackend(name string, nodes ...*harness.Node) (stop func()) {
	var attached eventlog.Log[string]
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: harness.Cluster(nodes).TunnelAddrs(), Plain: true, Secret: sdk.Secret(g.app.Secret), BackendName: name, Store: &g.bucket,
		OnAttached: attached.Add,
	}, sdk.Handlers{Save: func(*sdk.Room) ([]byte, error) { return nil, nil }})
	harness.Check(g.t, err)
	stop = harness.Go(g.t, func(ctx context.Context) { _ = backend.Run(ctx) })
	harness.WaitNext(g.t, "the backend to attach", &attached)
	time.Sleep(time.Second) // for the other nodes' tables
	return stop
}

func (g *polledGame) poll(n *harness.Node, method string) (int, string) {
	return n.Do(method, "http://"+n.Client+"/rooms/v1/"+g.app.ID+"/health", nil, "")
}

// expect polls all running nodes concurrently, with GET and with HEAD.
func (g *polledGame) expect(when string, want int) {
	body := map[int]string{200: `{"status":"ok"}`, 503: `{"code":"unhealthy","message":"The app is unavailable."}`}[want]
	var polls sync.WaitGroup
	for _, n := range g.nodes.Running() {
		for method, body := range map[string]string{http.MethodGet: body, http.MethodHead: ""} {
			polls.Go(func() {
				if status, got := g.poll(n, method); status != want || got != body {
					g.t.Errorf("%s: %s at %s got %d %s, want %d", when, method, n.Name, status, got, want)
				}
			})
		}
	}
	polls.Wait()
}

// Rule 38.12: An app's health URL fails at every node while no backend can write to the store, also on an idle game, and then recovers.
func TestHealthURLFollowsTheStore(t *testing.T) {
	t.Parallel()
	rejects := func(from, to int) storeFault {
		return func(_ context.Context, size int) error {
			if size >= from && size < to {
				return syscall.ENOSPC
			}
			return nil
		}
	}
	for name, c := range map[string]struct {
		fault          storeFault
		failedBackends float64
	}{
		"dead database":           {func(context.Context, int) error { return errors.New("refused") }, 2},
		"hung database":           {func(ctx context.Context, _ int) error { <-ctx.Done(); return ctx.Err() }, 2},
		"full disk":               {rejects(0, 1<<30), 2},
		"only tiny rows fit":      {rejects(1000, 1<<30), 0},
		"only the table has room": {rejects(2000, 1<<30), 0},
		"only TOAST has room":     {rejects(1000, 2000), 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				g := startPolledGame(t)
				g.startBackend("a", g.nodes[0])
				g.startBackend("b", g.nodes[1])
				g.expect("before the fault", 200)

				g.bucket.fault.Store(&c.fault)
				time.Sleep(15 * time.Second) // the last probe expires
				g.expect("at the first poll", 503)
				time.Sleep(15 * time.Second) // the backends report their health
				g.expect("at the second poll", 503)
				if got := g.nodes[2].Metric("trunkline_scaling_failed_backends"); got != c.failedBackends {
					t.Errorf("the metric has %v failed backends, want %v", got, c.failedBackends)
				}
				if !g.nodes.All((*harness.Node).Ready) {
					t.Error("/readyz depends on the store")
				}

				g.bucket.fault.Store(nil)
				time.Sleep(20 * time.Second) // the time allowed for recovery
				g.expect("after the repair", 200)
			})
		})
	}
}

// Rule 38.13: An app's health URL fails without a backend that takes rooms, but not during a deploy or a restart.
func TestHealthURLFollowsTheBackends(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startPolledGame(t)
		g.expect("for an unknown app", 503)
		_, err := g.nodes[0].AdminAPI().CreateApp(t.Context(), admin.CreateAppRequest{Secret: g.app.Secret})
		harness.Check(t, err)
		g.expect("before the first backend", 503)
		stop := g.startBackend("0", g.nodes[0])
		stopPolling := harness.RunEvery(t, 200*time.Millisecond, func(int) { g.expect("during a deploy or a restart", 200) })
		for i, name := range []string{"1", "2", "3"} {
			stopOld := stop
			stop = g.startBackend(name, g.nodes[i])
			stopOld()
			time.Sleep(5 * time.Second) // the new backend serves alone
		}
		stop()
		time.Sleep(3 * time.Second) // the only backend restarts
		stop = g.startBackend("3", g.nodes[0])
		stopPolling()

		stopSpare := g.startBackend("spare", g.nodes[1])
		_, err = g.nodes[0].AdminAPI().Drain(t.Context(), g.app.ID, admin.DrainRequest{Backend: "3"})
		harness.Check(t, err)
		stopSpare()
		time.Sleep(2 * time.Second) // the last verdict expires
		g.expect("with a drained backend", 503)
		stop()
		g.expect("without a backend", 503)

		harness.Backend{App: g.app, Name: "storeless"}.Attach(t, g.nodes[1])
		time.Sleep(2 * time.Second) // the last verdict expires
		g.expect("with a backend that has no store", 200)
	})
}

// Proves rule 38.13.
func TestHealthURLOutlivesANode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startPolledGame(t)
		lost := g.nodes.WaitLeader()
		g.startBackend("a", lost)
		g.startBackend("b", g.nodes.Running(lost)...)
		lost.Kill()
		for range 60 {
			g.expect("after the death of the leader", 200)
			time.Sleep(500 * time.Millisecond) // the rate of polls
		}
	})
}

// Proves rule 38.13.
func TestHealthURLToleratesAWakingDatabase(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startPolledGame(t)
		g.startBackend("a", g.nodes[0])
		time.Sleep(time.Minute) // the backend becomes idle
		var hasFailed atomic.Bool
		awake := time.Now().Add(4 * time.Second)
		g.bucket.fault.Store(new(storeFault(func(context.Context, int) error {
			if !hasFailed.Swap(true) {
				return errors.New("stale connection")
			}
			time.Sleep(time.Until(awake)) // the wakeup
			return nil
		})))
		g.expect("while the database wakes up", 200)
	})
}

// Rule 38.14: A flood of requests to the health URL costs the store no more than one poll every 10 s, and without requests it can sleep.
func TestHealthURLIsCheap(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		g := startPolledGame(t)
		g.startBackend("a", g.nodes[0])
		g.startBackend("b", g.nodes[1])
		time.Sleep(time.Minute) // the backends become idle

		writes, start := g.bucket.writes.Load(), time.Now()
		for time.Since(start) < 29*time.Second {
			g.expect("during a flood", 200)
			time.Sleep(100 * time.Millisecond) // the rate of the flood
		}
		if got := g.bucket.writes.Load() - writes; got != 6 {
			t.Errorf("the flood caused %d writes, want two for each of three probes", got)
		}
		files, _ := g.bucket.List(t.Context(), "store")
		if strings.Contains(strings.Join(files, " "), "check-") {
			t.Errorf("the probes have left files: %v", files)
		}

		calls := g.bucket.calls.Load()
		for range 8 {
			g.nodes[0].Metric("trunkline_scaling_failed_backends")
			time.Sleep(15 * time.Second) // the scrape interval
		}
		if got := g.bucket.calls.Load() - calls; got != 0 {
			t.Errorf("the store got %d calls while nobody polled", got)
		}
	})
}
