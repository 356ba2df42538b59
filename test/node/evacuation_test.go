//go:build e2e

package node

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/bubble"
	"github.com/trunkline-edge/trunkline/test/eventlog"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// tickingBackend has rooms that broadcast its name ten times a second.
type tickingBackend struct {
	*sdk.Backend
	loads  atomic.Int32
	panics atomic.Bool // in each tick
}

func startTicking(t *testing.T, a harness.App, n *harness.Node, cfg sdk.BackendConfig) *tickingBackend {
	var attached eventlog.Log[string]
	cfg.Addrs, cfg.Plain, cfg.Secret, cfg.OnAttached = []string{n.Tunnel}, true, sdk.Secret(a.Secret), attached.Add
	b := new(tickingBackend)
	cfg.NoStore = cfg.Store == nil
	backend, err := sdk.NewBackend(cfg, sdk.Handlers{
		Load: func(r *sdk.Room) error {
			b.loads.Add(1)
			r.Every(100*time.Millisecond, func(time.Duration) {
				if b.panics.Load() {
					panic("injected")
				}
				_ = r.Broadcast([]byte(cfg.BackendName))
			})
			return nil
		},
		Save: func(*sdk.Room) ([]byte, error) { return []byte(time.Now().String()), nil },
	})
	harness.Check(t, err)
	b.Backend = backend
	harness.Go(t, func(ctx context.Context) { _ = backend.Run(ctx) })
	harness.WaitNext(t, "the backend to attach", &attached)
	return b
}

// joinTicking returns when each of the rooms 1 to count has ticked for a client.
func joinTicking(t *testing.T, a harness.App, n *harness.Node, count int) (clients []*harness.Client) {
	for i := range count {
		token, err := sdk.IssueToken(sdk.Secret(a.Secret), sdk.UserToken{User: fmt.Sprint("user", i)})
		harness.Check(t, err)
		clients = append(clients, a.Connect(t, sdk.ClientConfig{Addrs: []string{"ws://" + n.Client}, Room: fmt.Sprint(i + 1), Token: token}))
	}
	for _, c := range clients {
		harness.WaitNext(t, "a tick", &c.Messages)
	}
	return clients
}

func awaitTickOf(t *testing.T, c *harness.Client, backend string) {
	t.Helper()
	harness.WaitFor(t, "a tick of "+backend, func() bool {
		ticks := c.Messages.All()
		return len(ticks) > 0 && ticks[len(ticks)-1] == backend
	})
}

// The backends report their health by hand, as an SDK does that takes a slow store for a failed one.
//
// Proves rule 38.5.
func TestGivingWay(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]func(*testing.T, []*harness.Node){
		"a slow store stops one room, and the others tick on": testSlowStoreForAll,
		"rooms do not return at once":                         testRoomsDoNotReturn,
		"a panicking tick leaves a stored version":            testPanickingTick(true, "v2", "v1"),
		"a panicking tick leaves a plain backend":             testPanickingTick(false, "", ""),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) { test(t, harness.NewCluster(t, 2, harness.NewDev).Start()) })
		})
	}
}

func testSlowStoreForAll(t *testing.T, nodes []*harness.Node) {
	a, dir := harness.NewApp(t.Name()), store.Dir(harness.MemoryDir(t))
	busy := startTicking(t, a, nodes[0], sdk.BackendConfig{BackendName: "busy", Store: dir})
	clients := joinTicking(t, a, nodes[0], 10)
	harness.WaitFor(t, "the first commits", func() bool {
		for _, c := range clients {
			if len(c.Messages.All()) < 20 {
				return false
			}
		}
		return true
	})
	var opened eventlog.Log[string]
	done := make(chan struct{})
	finishLoads := sync.OnceFunc(func() { close(done) })
	defer finishLoads()
	slow := &brokenDir{Dir: dir, fault: func(folder string) error {
		if folder != "store" {
			opened.Add(folder)
			<-done
		}
		return nil
	}}
	spare := startTicking(t, a, nodes[1], sdk.BackendConfig{BackendName: "spare", Store: slow})
	slow.broken.Store(true)

	busy.SetHealth(sdk.Failed)
	harness.WaitNext(t, "a load on the spare backend", &opened)
	busy.SetHealth(sdk.Healthy)
	harness.WaitFor(t, "the recovery", func() bool { return nodes[0].Backends(a)["busy"].Health == "" })
	finishLoads()
	harness.WaitFor(t, "the load to end", func() bool { return spare.loads.Load() > 0 })
	stayed := 0
	for _, c := range clients {
		before := len(c.Messages.All())
		harness.WaitFor(t, "further ticks", func() bool { return len(c.Messages.All()) > before })
		if len(c.Gaps.All()) == 0 && c.Messages.All()[before] == "busy" {
			stayed++
		}
	}
	if stayed < len(clients)-1 {
		t.Errorf("only %d of %d rooms have kept ticking on their backend", stayed, len(clients))
	}
}

func testRoomsDoNotReturn(t *testing.T, nodes []*harness.Node) {
	a, dir := harness.NewApp(t.Name()), store.Dir(harness.MemoryDir(t))
	first := startTicking(t, a, nodes[0], sdk.BackendConfig{BackendName: "first", Store: dir})
	clients := joinTicking(t, a, nodes[0], 10)
	second := startTicking(t, a, nodes[1], sdk.BackendConfig{BackendName: "second", Store: dir})
	start := time.Now()
	first.SetHealth(sdk.Failed)
	for _, c := range clients {
		awaitTickOf(t, c, "second")
	}
	first.SetHealth(sdk.Healthy)
	second.SetHealth(sdk.Failed)
	harness.WaitFor(t, "a room to return", func() bool { return int(first.loads.Load()) > len(clients) })
	if took := time.Since(start); took < 10*time.Second {
		t.Errorf("a room has returned after %v", took)
	}
	for _, c := range clients {
		awaitTickOf(t, c, "first")
	}
}

func testPanickingTick(isStored bool, faultyVersion, healthyVersion string) func(*testing.T, []*harness.Node) {
	return func(t *testing.T, nodes []*harness.Node) {
		a := harness.NewApp(t.Name())
		var bucket store.Bucket
		if isStored {
			bucket = store.Dir(harness.MemoryDir(t))
		}
		faulty := startTicking(t, a, nodes[0], sdk.BackendConfig{BackendName: "faulty", Store: bucket, Version: faultyVersion})
		client := joinTicking(t, a, nodes[1], 1)[0]
		startTicking(t, a, nodes[1], sdk.BackendConfig{BackendName: "healthy", Store: bucket, Version: healthyVersion})
		faulty.panics.Store(true)
		awaitTickOf(t, client, "healthy")
		if connects := len(client.Connects.All()); connects != 1 {
			t.Errorf("the client has connected %d times", connects)
		}
	}
}
