//go:build e2e

package node

import (
	"context"
	"errors"
	"os"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/internal/protocol/claims"
	"github.com/trunkline-edge/trunkline/sdk"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// otherCluster returns the same app and store on a new cluster.
func (a *scanApp) otherCluster() *scanApp {
	other := newScanApp(a.t, harness.NewCluster(a.t, 1, harness.NewServe))
	other.dir = a.dir
	return other
}

// expectStoreInUse runs a backend that must be rejected before it loads a room.
func (a *scanApp) expectStoreInUse(holder *scanApp) {
	a.t.Helper()
	backend, err := sdk.NewBackend(sdk.BackendConfig{Addrs: a.nodes.TunnelAddrs(), Plain: true, Secret: sdk.Secret(a.app.Secret), Store: a.dir}, sdk.Handlers{
		Load: func(*sdk.Room) error {
			a.t.Error("the second cluster has loaded a room")
			return nil
		},
		Alarm: func(*sdk.Room, sdk.AlarmInfo) error { return nil },
		Save:  func(*sdk.Room) ([]byte, error) { return nil, nil },
	})
	harness.Check(a.t, err)
	result := make(chan error, 1)
	harness.Go(a.t, func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		result <- backend.Run(ctx)
	})
	err = <-result
	if !errors.Is(err, sdk.ErrStoreInUse) || !strings.Contains(err.Error(), "serves the cluster "+holder.nodes[0].ClusterStatus().Incarnation[:12]) {
		a.t.Fatalf("the second cluster's backend returned %v", err)
	}
}

func (a *scanApp) files() map[string]string {
	files := map[string]string{}
	folders, err := a.dir.Folders(a.t.Context())
	harness.Check(a.t, err)
	for _, folder := range folders {
		names, err := a.dir.List(a.t.Context(), folder)
		harness.Check(a.t, err)
		for _, name := range names {
			data, err := a.dir.Read(a.t.Context(), folder, name)
			harness.Check(a.t, err)
			files[folder+"/"+name] = string(data)
		}
	}
	return files
}

func TestSecondClusterChangesNothingInALiveStore(t *testing.T) {
	testScan(t, 1, func(older *scanApp) {
		time.Sleep(time.Minute) // a cluster's generation counts minutes
		production := older.otherCluster()
		time.Sleep(time.Minute) // likewise
		younger := older.otherCluster()

		production.start("one", production.dir)
		production.awaitScan("one", scanOf(0, 0))
		production.seed(3, 1, time.Now()) // another cluster's scan would wake these
		before := production.files()
		older.expectStoreInUse(production)
		younger.expectStoreInUse(production)
		if after := production.files(); !reflect.DeepEqual(before, after) {
			older.t.Fatalf("the store has changed from %q to %q", before, after)
		}
	})
}

func TestClusterThatReplacesADeadOneTakesItsStore(t *testing.T) {
	testScan(t, 1, func(a *scanApp) {
		a.start("left running", a.dir)
		a.awaitScan("left running", scanOf(0, 0))
		a.seed(3, 1, time.Now())
		a.nodes[0].Kill()

		successor := a.otherCluster()
		successor.start("one", a.dir)
		time.Sleep(5 * time.Minute) // the old backend keeps its claim this long
		successor.expectFired(3)
	})
}

func TestOutageOfTheNodesAdmitsNoOtherCluster(t *testing.T) {
	testScan(t, 1, func(a *scanApp) {
		a.start("one", a.dir)
		a.awaitScan("one", scanOf(0, 0))
		a.seed(3, 1, time.Now().Add(time.Hour))
		a.nodes[0].Kill()
		time.Sleep(20 * time.Second) // the lease expires
		restart := time.AfterFunc(30*time.Second, func() { a.nodes[0].Start() })
		defer restart.Stop()
		a.otherCluster().expectStoreInUse(a)
	})
}

func TestClaimOfADeadIntruderDoesNotAdmitItsClusterAgain(t *testing.T) {
	testScan(t, 1, func(a *scanApp) {
		a.start("one", a.dir)
		a.awaitScan("one", scanOf(0, 0))
		staging := a.otherCluster()
		dead := claims.Claim{Cluster: staging.nodes[0].ClusterStatus().Incarnation, Backend: "0123456789abcdef"}
		harness.Check(a.t, dead.Write(a.t.Context(), a.dir, false))

		a.start("two", a.dir)
		time.Sleep(2 * claims.ProbeTime) // the new backend probes the claim
		staging.expectStoreInUse(a)
	})
}

func TestRecoveredClusterKeepsItsBackendsAndGuardsItsStore(t *testing.T) {
	testScan(t, 1, func(a *scanApp) {
		a.start("one", a.dir)
		a.start("two", a.dir)
		a.awaitScan("one", scanOf(0, 0))
		a.seed(3, 1, time.Now())

		a.nodes[0].Kill()
		_, err := a.nodes[0].CLI("recover", "--data-dir", a.nodes[0].DataDir, "--yes")
		harness.Check(a.t, err)
		a.nodes[0].Start()
		a.expectFired(3)
		harness.WaitFor(a.t, "both backends' new claims", func() bool {
			found, _ := claims.List(a.t.Context(), a.dir)
			own := a.nodes[0].ClusterStatus().Incarnation
			return len(found) == 2 && found[0].Cluster == own && found[1].Cluster == own
		})
		a.otherCluster().expectStoreInUse(a)
	})
}

func TestCopiedClaimLocksNobodyOut(t *testing.T) {
	testScan(t, 1, func(a *scanApp) {
		a.start("one", a.dir)
		a.awaitScan("one", scanOf(0, 0))
		a.seed(3, 1, time.Now())

		staging := a.otherCluster()
		staging.dir = store.Dir(harness.MemoryDir(a.t))
		harness.Check(a.t, os.CopyFS(string(staging.dir), os.DirFS(string(a.dir))))
		staging.start("one", staging.dir)
		staging.expectFired(3)
	})
}

func TestBackendThatStartsInAnOutageIsAdmittedAfterIt(t *testing.T) {
	testScan(t, 1, func(a *scanApp) {
		a.seed(3, 1, time.Now())
		var listings atomic.Int64
		recovery := time.Now().Add(30 * time.Second)
		a.start("one", watchedDir{a.dir, func(string) error {
			if listings.Add(1) > 1 && time.Now().Before(recovery) { // the first belongs to the backend's start
				return errors.New("injected")
			}
			return nil
		}})
		time.Sleep(time.Until(recovery)) // the outage lasts this long
		a.expectFired(3)
	})
}
