//go:build e2e

package node

import (
	"context"
	"errors"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/bubble"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/wire"
)

func testScan(t *testing.T, nodes int, test func(*scanApp), flags ...string) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) { test(newScanApp(t, harness.NewCluster(t, nodes, harness.NewServe, flags...))) })
}

func TestNewClusterRunsStoredAlarmsDespiteAnEmptyFirstStore(t *testing.T) {
	testScan(t, 1, func(a *scanApp) {
		a.seed(70, 1, time.Now())
		a.start("wrong", store.Dir(harness.MemoryDir(a.t)))
		a.awaitScan("wrong", scanOf(0, 0))
		a.start("right", a.dir)
		a.awaitScan("right", scanOf(70, 70))
		a.expectFired(70)
	})
}

// A cluster that replaces another within a minute shares its generation, and starts with lower epochs than the store has.
func TestScannedRoomOpensAfterABusyClusterOfTheSameGeneration(t *testing.T) {
	testScan(t, 1, func(a *scanApp) {
		a.seed(1, wire.MakeEpoch(a.nodes[0].ClusterStatus().Generation, 3000), time.Now())
		a.start("one", a.dir)
		a.expectFired(1)
	})
}

func TestScanLoadsNoRoomBeforeItsAlarmAndRunsOnce(t *testing.T) {
	testScan(t, 1, func(a *scanApp) {
		a.seed(30, 1, time.Time{})
		a.seed(10, 2, time.Now().Add(5*time.Minute))
		stop := a.start("one", a.dir)
		a.awaitScan("one", scanOf(30, 10))
		stop()

		a.nodes[0].Kill()
		a.nodes[0].Start()
		var listings atomic.Int64
		a.start("two", watchedDir{a.dir, func(folder string) error {
			if strings.HasPrefix(folder, "room-") {
				listings.Add(1)
			}
			return nil
		}})
		time.Sleep(4 * time.Minute) // nothing may happen before the alarms
		if a.loads.Load() != 0 || listings.Load() != 0 {
			a.t.Errorf("%d rooms were loaded early, and %d read again", a.loads.Load(), listings.Load())
		}
		time.Sleep(time.Minute) // the alarms become due
		a.expectFired(10)
	})
}

func TestAdoptingTheSameStoreScansItAgain(t *testing.T) {
	testScan(t, 1, func(a *scanApp) {
		a.seed(1, 1, time.Now())
		a.start("one", a.dir)
		a.expectFired(1)
		harness.WaitFor(a.t, "the release", func() bool { return a.backend("one").Rooms == 0 })

		harness.Check(a.t, os.RemoveAll(string(a.dir)+"/room-1"))
		a.seed(3, 1, time.Now()) // a restore that keeps store/id
		b, err := a.nodes[0].AdminAPI().AdoptStore(a.t.Context(), a.app.ID, admin.AdoptStoreRequest{Backend: "one"})
		if err != nil || b.StoreScan.State == admin.StoreScanDone {
			a.t.Fatalf("the adoption returned %+v, %v", b.StoreScan, err)
		}
		a.awaitScan("one", scanOf(3, 3))
		a.expectFired(3)
	})
}

// Proves rule 35.11.
func TestScanResumesAfterItsBackendAndItsLeaderDie(t *testing.T) {
	testScan(t, 3, func(a *scanApp) {
		const rooms = 200
		a.seed(rooms, 1, time.Now().Add(time.Hour))
		var listings atomic.Int64
		slow := watchedDir{a.dir, func(string) error {
			listings.Add(1)
			time.Sleep(500 * time.Millisecond) // a slow store keeps the scan running
			return nil
		}}

		stop := a.start("one", slow)
		harness.WaitFor(a.t, "a quarter", func() bool { return a.scan("one").Rooms >= rooms/4 })
		stop()
		a.start("two", slow)
		harness.WaitFor(a.t, "a half", func() bool { return a.scan("two").Rooms >= rooms/2 })
		if state := a.scan("two").State; state != admin.StoreScanRunning {
			a.t.Fatalf("the scan is %s", state)
		}
		a.nodes.WaitLeader().Kill()

		a.awaitScan("two", scanOf(rooms, rooms))
		if n := listings.Load(); n > 2*rooms*5/4 { // reading a room takes two listings
			a.t.Errorf("%d listings for %d rooms", n, rooms)
		}
	})
}

func TestScanSkipsNoRoomWhileTheStoreFails(t *testing.T) {
	for name, fail := range map[string]func(dir string) (repair func() error, _ error){
		"the mount is lost": func(dir string) (func() error, error) {
			repair := func() error { return errors.Join(os.RemoveAll(dir), os.Rename(dir+".lost", dir)) }
			return repair, errors.Join(os.Rename(dir, dir+".lost"), os.Mkdir(dir, 0o700))
		},
		"only the reads of rooms fail": nil,
	} {
		t.Run(name, func(t *testing.T) {
			testScan(t, 1, func(a *scanApp) {
				a.seed(100, 1, time.Now().Add(time.Minute))
				var isFailing atomic.Bool
				outage := sync.OnceFunc(func() {
					if fail == nil {
						isFailing.Store(true)
						time.AfterFunc(5*time.Second, func() { isFailing.Store(false) })
					} else if repair, err := fail(string(a.dir)); err != nil {
						a.t.Error(err)
					} else {
						time.AfterFunc(20*time.Second, func() { _ = repair() }) // a failure shows as a missing alarm
					}
				})
				a.start("one", watchedDir{a.dir, func(folder string) error {
					if folder == "room-k" {
						outage()
					}
					if isFailing.Load() && strings.HasPrefix(folder, "room-") {
						return errors.New("slow down")
					}
					return nil
				}})
				a.awaitScan("one", scanOf(100, 100))
				time.Sleep(time.Minute) // the alarms become due
				a.expectFired(100)
			})
		})
	}
}

func TestScanSkipsCorruptRoomsAndThoseOfAnotherApp(t *testing.T) {
	testScan(t, 1, func(a *scanApp) {
		a.seed(4, 1, time.Now())
		harness.Check(a.t, os.WriteFile(string(a.dir)+"/room-3/0000000000000002", []byte("junk"), 0o600))
		harness.Check(a.t, os.WriteFile(string(a.dir)+"/room-4/name", []byte("lobby"), 0o600))
		a.start("one", a.dir)
		a.awaitScan("one", admin.StoreScan{State: admin.StoreScanDone, Rooms: 4, Found: 2, Skipped: 2})
		a.expectFired(2)
		if log := a.nodes[0].Log(); !strings.Contains(log, "has skipped rooms") || a.loads.Load() != 2 {
			a.t.Errorf("%d rooms were loaded; the log is:\n%s", a.loads.Load(), log)
		}
	})
}

func TestScanWaitsAtTheRoomLimit(t *testing.T) {
	testScan(t, 1, func(a *scanApp) {
		request := admin.CreateAppRequest{Secret: a.app.Secret, AllowWeakSecret: true, Settings: admin.Settings{MaxRooms: 4}}
		_, err := a.nodes[0].AdminAPI().CreateApp(a.t.Context(), request)
		harness.Check(a.t, err)
		a.seed(10, 1, time.Now())
		a.start("one", a.dir)
		a.awaitScan("one", scanOf(10, 10))
		a.expectFired(10)
		if !strings.Contains(a.nodes[0].Log(), "at its room limit") {
			a.t.Error("the node has not warned")
		}
	})
}

func TestScanThatWasOffRunsOnceItIsOn(t *testing.T) {
	testScan(t, 1, func(a *scanApp) {
		a.seed(1, 1, time.Now())
		a.start("one", a.dir)
		a.expectNoScan("one", "--store-scan off")

		node := a.nodes[0]
		node.Stop()
		node.Args = append(node.Args, "--store-scan", "on")
		node.Start()
		a.expectFired(1)
	}, "--store-scan", "off")
}

func TestScanWarnsOnceOfABucketWithoutFolders(t *testing.T) {
	testScan(t, 1, func(a *scanApp) {
		a.seed(1, 1, time.Now())
		a.start("one", struct{ store.Bucket }{a.dir})
		a.start("two", struct{ store.Bucket }{a.dir})
		a.expectNoScan("one", "no method folders")
		a.start("three", a.dir)
		a.expectFired(1)
	})
}

func TestDevScansOnlyDirectories(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		a := newScanApp(t, harness.NewCluster(t, 1, harness.NewDev))
		a.seed(1, 1, time.Now())
		stop := a.start("one", watchedDir{Dir: a.dir})
		a.expectNoScan("one", "not a local directory")
		stop()
		a.start("two", a.dir)
		a.expectFired(1)
	})
}

// copyingDir copies the whole store after each file that it creates.
type copyingDir struct {
	store.Dir
	t      *testing.T
	mu     sync.Mutex
	copies []store.Dir
}

func (d *copyingDir) Create(ctx context.Context, folder, name string, data []byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	err := d.Dir.Create(ctx, folder, name, data)
	if err == nil && folder != "store" {
		to := harness.MemoryDir(d.t)
		d.copies = append(d.copies, store.Dir(to))
		return os.CopyFS(to, os.DirFS(string(d.Dir)))
	}
	return err
}

func (d *copyingDir) Delete(ctx context.Context, folder, name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.Dir.Delete(ctx, folder, name)
}

// The cluster is lost after each write of a room that posts twice, and a new one starts on the store as it was then.
// Rule 35.11: A new cluster finds the alarms and unsent posts in its store, and the scan resumes after a failure.
func TestPostsOfALostClusterArriveExactlyOnce(t *testing.T) {
	for name, path := range map[string]string{"the sender stays": "/", "the sender is deleted": "/?delete"} {
		t.Run(name, func(t *testing.T) {
			testScan(t, 1, func(a *scanApp) {
				bucket := &copyingDir{Dir: a.dir, t: a.t}
				stop := a.start("one", bucket)
				req, err := http.NewRequestWithContext(a.t.Context(), http.MethodPost, path, nil)
				harness.Check(a.t, err)
				node := a.nodes[0]
				response, err := sdk.FetchRoom(sdk.FetchConfig{URL: "http://" + node.Client, Secret: sdk.Secret(a.app.Secret), HTTPClient: node.HTTPClient()}, "sender", req)
				harness.Check(a.t, err)
				response.Body.Close()
				time.Sleep(10 * time.Second) // the posts get time to be sent
				stop()
				node.Kill()

				recovered := 0
				for _, dir := range bucket.copies {
					if a.stored(dir, "sender").UnsentPosts > 0 {
						a.recoverPosts(dir)
						recovered++
					}
				}
				if recovered < 3 { // before the target exists, and before and after its commit
					a.t.Errorf("only %d copies have unsent posts", recovered)
				}
			})
		})
	}
}

func (a *scanApp) stored(dir store.Dir, name string) store.Room {
	app, err := wire.ParseAppID(a.app.ID)
	harness.Check(a.t, err)
	id, _ := wire.RoomOf(app, name)
	room, _ := store.ReadRoom(a.t.Context(), dir, id.String()) // a missing room is empty
	return room
}

func (a *scanApp) recoverPosts(dir store.Dir) {
	a.nodes = harness.NewCluster(a.t, 1, harness.NewServe).Start()
	defer a.nodes[0].Kill()
	defer a.start("next", dir)()
	harness.WaitFor(a.t, "the verdict on the store", func() bool { return a.backend("next").StoreProblem == admin.StoreForeign })
	_, err := a.nodes[0].AdminAPI().AdoptStore(a.t.Context(), a.app.ID, admin.AdoptStoreRequest{Backend: "next"})
	harness.Check(a.t, err)

	harness.WaitFor(a.t, "the posts", func() bool { return a.stored(dir, "sender").UnsentPosts == 0 })
	if got := a.stored(dir, "target").Content; string(got) != "2" {
		a.t.Errorf("the target has handled %q of 2 posts", got)
	}
}
