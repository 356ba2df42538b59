//go:build e2e

package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/internal/protocol/storemarks"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/bubble"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// counterApp has rooms that tick, and count their requests.
type counterApp struct {
	t            *testing.T
	node         *harness.Node
	app          harness.App
	dir          string
	releaseAfter time.Duration
	loads        atomic.Int64
}

func newCounterApp(t *testing.T, newNode func(testing.TB, ...string) *harness.Node, flags ...string) *counterApp {
	return &counterApp{t: t, node: harness.NewCluster(t, 1, newNode, flags...).Start()[0], app: harness.NewApp("counter"), dir: harness.MemoryDir(t)}
}

func (a *counterApp) start(name string, bucket store.Bucket) (stop func()) {
	type counts struct{ requests, ticks int }
	backend, err := sdk.NewBackend(sdk.BackendConfig{
		Addrs: []string{a.node.Tunnel}, Plain: true, Secret: sdk.Secret(a.app.Secret), BackendName: name, Store: bucket, ReleaseAfter: a.releaseAfter,
	}, sdk.Handlers{
		Load: func(r *sdk.Room) error {
			a.loads.Add(1)
			c := new(counts)
			_, _ = fmt.Sscan(string(r.Saved()), &c.requests) // a new room has nothing saved
			r.Data = c
			r.Every(100*time.Millisecond, func(time.Duration) { c.ticks++ })
			return nil
		},
		Request: func(r *sdk.Room, w http.ResponseWriter, _ *http.Request, _ sdk.Caller) {
			r.Data.(*counts).requests++
			if strings.HasPrefix(r.Name(), "match") {
				r.Delete()
			}
			fmt.Fprint(w, r.Data.(*counts).requests)
		},
		Save: func(r *sdk.Room) ([]byte, error) {
			return fmt.Append(nil, r.Data.(*counts).requests, r.Data.(*counts).ticks), nil
		},
	})
	harness.Check(a.t, err)
	stop = harness.Go(a.t, func(ctx context.Context) { _ = backend.Run(ctx) })
	harness.WaitFor(a.t, "backend "+name, func() bool { return a.node.Backends(a.app)[name].ID != 0 })
	return stop
}

// expectPost checks the start of the status and the body.
func (a *counterApp) expectPost(room, want string) {
	a.t.Helper()
	req, err := http.NewRequestWithContext(harness.Context(a.t), http.MethodPost, "/", nil)
	harness.Check(a.t, err)
	response, err := sdk.FetchRoom(sdk.FetchConfig{URL: "http://" + a.node.Client, Secret: sdk.Secret(a.app.Secret), HTTPClient: a.node.HTTPClient()}, room, req)
	harness.Check(a.t, err)
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	if got := fmt.Sprint(response.StatusCode, " ", string(body)); !strings.HasPrefix(got, want) {
		a.t.Fatalf("room %s: got %q, want %q", room, got, want)
	}
}

func (a *counterApp) deleteID() { harness.Check(a.t, os.Remove(filepath.Join(a.dir, "store", "id"))) }

// Rule 39.4: Intact rooms open without the store's ID.
func TestCleanedUpStoreKeepsItsRooms(t *testing.T) {
	t.Parallel()
	for name, releaseAfter := range map[string]time.Duration{"running rooms": 0, "released rooms": 50 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				a := newCounterApp(t, harness.NewServe)
				a.releaseAfter = releaseAfter
				stop := a.start("first", store.Dir(a.dir))
				a.expectPost("lobby", "200 1")
				harness.Check(t, os.RemoveAll(filepath.Join(a.dir, "store"))) // while a backend runs
				a.expectPost("new", "200 1")
				a.expectPost("lobby", "200 2")
				if loads := a.loads.Load(); releaseAfter == 0 && loads != 2 {
					t.Errorf("two rooms were loaded %d times", loads)
				}
				harness.WaitFor(t, "the rooms' release", func() bool { return releaseAfter == 0 || a.node.Backends(a.app)["first"].Rooms == 0 })
				stop()

				a.deleteID() // while none runs
				stop = a.start("second", store.Dir(a.dir))
				a.expectPost("lobby", "200 3")

				// Another process writes the ID again, and starts beside the running backend.
				a.deleteID()
				_, err := store.Check(t.Context(), store.Dir(a.dir))
				harness.Check(t, err)
				a.start("third", store.Dir(a.dir))
				a.expectPost("new", "200 2")
				stop()
				a.expectPost("lobby", "200 4")
			})
		})
	}
}

// Proves rule 39.4.
func TestDeletedRoomsDoNotHideACleanedUpStore(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		a := newCounterApp(t, harness.NewServe, "--backend-wait", "5s")
		a.releaseAfter = 50 * time.Millisecond
		stop := a.start("first", store.Dir(a.dir))
		for _, room := range []string{"lobby", "match-1", "match-2"} {
			a.expectPost(room, "200 1")
		}
		harness.WaitFor(t, "the rooms' release", func() bool { return a.node.Backends(a.app)["first"].Rooms == 0 })
		stop()
		a.deleteID()
		a.start("second", store.Dir(a.dir))
		a.expectPost("lobby", "200 2")
	})
}

// Proves rule 39.5.
func TestCopyWithoutItsIDIsNotAdopted(t *testing.T) {
	testOwnership(t, func(a *counterApp, stop func()) {
		stop()
		stale := a.copyFiles()
		harness.Check(a.t, os.RemoveAll(filepath.Join(string(stale), "store")))
		stop = a.start("wrong", stale)
		a.expectRejected("wrong", admin.StoreOther)
		stop()
		a.start("rolled-back", store.Dir(a.dir))
		a.expectPost("lobby", "200 2")
	})
}

// Proves rule 39.1.
func TestBackendWithoutTheAppsStoreGetsNoRoom(t *testing.T) {
	testOwnership(t, func(a *counterApp, stop func()) {
		stop()
		wrong := store.Dir(harness.MemoryDir(a.t))
		stop = a.start("wrong", wrong)
		a.expectRejected("wrong", admin.StoreOther)
		stop()
		if mark, _, _ := storemarks.Read(a.t.Context(), wrong); mark.Generation != 0 {
			a.t.Errorf("the cluster has marked a store that it does not use: %+v", mark)
		}
	})
}

// Proves rule 39.4.
func TestDevTakesANewStore(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		a := newCounterApp(t, harness.NewDev)
		stop := a.start("first", store.Dir(a.dir))
		a.expectPost("lobby", "200 1")
		stop()
		a.start("second", store.Dir(t.TempDir()))
		a.expectPost("lobby", "200 1")
	})
}

// hookedDir is a directory that calls before ahead of each read and write.
type hookedDir struct {
	store.Dir
	before func(call, folder string) error
}

func (d hookedDir) Create(ctx context.Context, folder, name string, data []byte) error {
	if err := d.before("create", folder); err != nil {
		return err
	}
	return d.Dir.Create(ctx, folder, name, data)
}

func (d hookedDir) Read(ctx context.Context, folder, name string) ([]byte, error) {
	if err := d.before("read", folder); err != nil {
		return nil, err
	}
	return d.Dir.Read(ctx, folder, name)
}

// Without checks of the store, each room would stay where it is, and commit as fast as the pool allows.
//
// Proves rule 38.8.
func TestTickingRoomsStayOnASlowStore(t *testing.T) {
	t.Parallel()
	const rooms, latency = 16, 300 * time.Millisecond
	for _, hasSpare := range []bool{false, true} {
		t.Run(fmt.Sprint("spare=", hasSpare), func(t *testing.T) {
			t.Parallel()
			bubble.Test(t, func(t *testing.T) {
				a := newCounterApp(t, harness.NewDev)
				var isSlow atomic.Bool
				var commits atomic.Int64
				newPool := func() store.Bucket {
					connection := make(chan struct{}, 1)
					return hookedDir{store.Dir(a.dir), func(call, folder string) error {
						connection <- struct{}{}
						defer func() { <-connection }()
						if isSlow.Load() {
							time.Sleep(latency) // the slow database keeps its only connection for this long
						}
						if isSlow.Load() && call == "create" && folder != "store" {
							commits.Add(1)
						}
						return nil
					}}
				}
				a.start("busy", newPool())
				for i := range rooms {
					a.expectPost("room-"+strconv.Itoa(i), "200 1")
				}
				if hasSpare {
					a.start("spare", newPool())
				}
				isSlow.Store(true)
				defer isSlow.Store(false)
				harness.WaitFor(t, "a second round of commits", func() bool {
					if health := a.node.Backends(a.app)["busy"].Health; health != "" {
						t.Fatalf("the backend is %s", health)
					}
					return commits.Load() > rooms
				})
				if loads := a.loads.Load(); loads != rooms {
					t.Errorf("%d rooms were loaded %d times", rooms, loads)
				}
			})
		})
	}
}

// Proves rule 38.9.
func TestSpareWithoutRoomsLearnsThatTheStoreFailsForAll(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		a := newCounterApp(t, harness.NewDev)
		var isDown atomic.Bool
		defer isDown.Store(false)
		bucket := hookedDir{store.Dir(a.dir), func(string, string) error {
			if isDown.Load() {
				return errors.New("connection refused")
			}
			return nil
		}}
		a.start("busy", bucket)
		a.expectPost("lobby", "200 1")
		a.start("spare", bucket)
		time.Sleep(time.Second) // fake time, in which the spare finds out whose store it is; until then it makes no other call
		isDown.Store(true)
		harness.WaitFor(t, "both backends to fail", func() bool {
			backends := a.node.Backends(a.app)
			return backends["busy"].Health == "failed" && backends["spare"].Health == "failed"
		})
		isDown.Store(false)
		a.expectPost("lobby", "200 2")
		if loads := a.loads.Load(); loads != 1 {
			t.Errorf("the room was loaded %d times", loads)
		}
	})
}
