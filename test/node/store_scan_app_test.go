//go:build e2e

package node

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/wire"
)

// scanApp has rooms whose state counts their alarms and the posts that they have received.
type scanApp struct {
	t     *testing.T
	nodes harness.Cluster
	app   harness.App
	dir   store.Dir
	loads atomic.Int64
}

func newScanApp(t *testing.T, nodes harness.Cluster) *scanApp {
	return &scanApp{t: t, nodes: nodes.Start(), app: harness.NewApp("scan"), dir: store.Dir(harness.MemoryDir(t))}
}

// seed stores rooms with the IDs from 1 to n, as an earlier cluster has left them. A zero time sets no alarm.
func (a *scanApp) seed(n int, epoch wire.Epoch, alarm time.Time) {
	state := store.State{Content: []byte("0")}
	if !alarm.IsZero() {
		state.Alarm.Time = alarm.UnixMilli()
	}
	for room := range wire.RoomID(n) {
		w, _, err := store.Open(a.t.Context(), a.dir, room+1, epoch)
		harness.Check(a.t, err)
		harness.Check(a.t, w.Commit(a.t.Context(), state))
	}
}

func (a *scanApp) start(name string, bucket store.Bucket) (stop func()) {
	count := func(r *sdk.Room) error {
		r.Data = r.Data.(int) + 1
		return nil
	}
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: a.nodes.TunnelAddrs(), Plain: true, Secret: sdk.Secret(a.app.Secret), BackendName: name, Store: bucket, ReleaseAfter: time.Second,
	}, sdk.Handlers{
		Load: func(r *sdk.Room) error {
			a.loads.Add(1)
			r.Data, _ = strconv.Atoi(string(r.Saved())) // a new room has nothing saved
			return nil
		},
		Request: func(r *sdk.Room, _ http.ResponseWriter, req *http.Request, _ sdk.Caller) {
			r.Data = 1
			err := errors.Join(r.Post("target", nil), r.Post("target", nil))
			if req.URL.Query().Has("delete") {
				err = errors.Join(err, r.Delete())
			}
			if err != nil {
				a.t.Error(err)
			}
		},
		Alarm: func(r *sdk.Room, _ sdk.AlarmInfo) error { return count(r) },
		Post:  func(r *sdk.Room, _ sdk.Post) error { return count(r) },
		Save:  func(r *sdk.Room) ([]byte, error) { return fmt.Append(nil, r.Data), nil },
	})
	harness.Check(a.t, err)
	stop = harness.Go(a.t, func(ctx context.Context) { _ = backend.Run(ctx) })
	harness.WaitFor(a.t, "backend "+name, func() bool { return a.backend(name).ID != 0 })
	return stop
}

func (a *scanApp) backend(name string) admin.Backend {
	return a.nodes.Running()[0].Backends(a.app)[name]
}

func (a *scanApp) scan(backend string) admin.StoreScan {
	if scan := a.backend(backend).StoreScan; scan != nil {
		return *scan
	}
	return admin.StoreScan{}
}

func (a *scanApp) awaitScan(backend string, want admin.StoreScan) {
	a.t.Helper()
	harness.WaitWithin(a.t, 3*time.Minute, "the scan", func() bool { return a.scan(backend).State == admin.StoreScanDone })
	if got := a.scan(backend); got != want {
		a.t.Fatalf("the scan is %+v, want %+v", got, want)
	}
}

func scanOf(rooms, found uint64) admin.StoreScan {
	return admin.StoreScan{State: admin.StoreScanDone, Rooms: rooms, Found: found}
}

// expectFired waits until the alarms of the rooms from 1 to n have run, and checks that each has run once.
func (a *scanApp) expectFired(n int) {
	a.t.Helper()
	for id := range wire.RoomID(n) {
		var room store.Room
		harness.WaitFor(a.t, fmt.Sprint("the alarm of room ", id+1), func() bool {
			room, _ = store.ReadRoom(a.t.Context(), a.dir, (id + 1).String())
			return room.Content != nil && room.Alarm.Time == 0
		})
		if string(room.Content) != "1" {
			a.t.Fatalf("the alarm of room %v has run %s times", room.ID, room.Content)
		}
	}
}

// expectNoScan checks that for a minute no room is loaded, and that the leader says why exactly once.
func (a *scanApp) expectNoScan(backend, reason string) {
	a.t.Helper()
	time.Sleep(time.Minute) // nothing may happen meanwhile
	warnings := strings.Count(a.nodes.WaitLeader().Log(), reason)
	if scan, loads := a.scan(backend), a.loads.Load(); scan.State != admin.StoreScanPending || loads != 0 || warnings != 1 {
		a.t.Fatalf("the scan is %+v, with %d loads and %d warnings about %q", scan, loads, warnings, reason)
	}
}

// watchedDir is a directory that the SDK does not recognize as one. It calls before ahead of each listing of a folder.
type watchedDir struct {
	store.Dir
	before func(folder string) error
}

func (d watchedDir) List(ctx context.Context, folder string) ([]string, error) {
	if d.before != nil {
		if err := d.before(folder); err != nil {
			return nil, err
		}
	}
	return d.Dir.List(ctx, folder)
}
