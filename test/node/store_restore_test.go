//go:build e2e

package node

import (
	"bytes"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/bubble"
	"github.com/trunkline-edge/trunkline/test/harness"
)

func (a *counterApp) saveSnapshot() (path string) {
	var snapshot bytes.Buffer
	harness.Check(a.t, a.node.AdminAPI().DownloadSnapshot(a.t.Context(), &snapshot))
	path = filepath.Join(a.t.TempDir(), "table.snap")
	harness.Check(a.t, os.WriteFile(path, snapshot.Bytes(), 0o600))
	return path
}

// restoreSnapshot restores into the stopped node's data directory, and starts the node.
func (a *counterApp) restoreSnapshot(path string) {
	time.Sleep(time.Minute) // a cluster's generation counts minutes
	_, err := a.node.CLI("snapshot", "restore", path)
	harness.Check(a.t, err)
	a.node.Start()
}

func (a *counterApp) loseDisk() {
	a.node.Kill()
	harness.Check(a.t, os.RemoveAll(a.node.DataDir))
}

// Proves rule 39.6.
func TestRestoreDrillChangesNothingInProductionsStore(t *testing.T) {
	testOwnership(t, func(production *counterApp, stop func()) {
		snapshot := production.saveSnapshot()
		stop() // as during a restart, nothing in the store shows that it is in use
		before := production.files()

		drill := production.otherCluster(harness.NewServe)
		drill.loseDisk()
		drill.node.SetKey(production.node.Key())
		for range 2 { // the second restore finds the directory of the first
			drill.restoreSnapshot(snapshot)
			stop := drill.start("mistaken", store.Dir(production.dir))
			drill.expectRejected("mistaken", admin.StoreForeign)
			stop()
			drill.node.Kill()
		}
		if after := production.files(); !reflect.DeepEqual(before, after) {
			production.t.Fatalf("the store has changed from %q to %q", before, after)
		}

		production.start("restarted", store.Dir(production.dir))
		production.expectPost("lobby", "200 2")
	})
}

// Proves rule 39.6.
func TestRestoreOverANodesDirectoryKeepsItsStore(t *testing.T) {
	testOwnership(t, func(a *counterApp, _ func()) {
		snapshot := a.saveSnapshot()
		a.node.Kill()
		a.restoreSnapshot(snapshot)
		harness.WaitFor(a.t, "the backend's return", func() bool { return a.node.Backends(a.app)["first"].Connected })
		a.expectPost("lobby", "200 2")
	})
}

// Proves rule 39.6.
func TestRestoreAfterADiskLossAdoptsItsStore(t *testing.T) {
	testOwnership(t, func(a *counterApp, _ func()) {
		snapshot := a.saveSnapshot()
		a.expectPost("lobby", "200 2")
		a.loseDisk()
		a.restoreSnapshot(snapshot)
		time.Sleep(5 * time.Minute) // the operator reads the error
		if problem := a.node.Backends(a.app)["first"].StoreProblem; problem != admin.StoreForeign {
			a.t.Fatalf("the store's problem is %q", problem)
		}
		a.adopt("first")
		a.expectPost("lobby", "200 3")
	})
}

func TestBlankClusterEndsNoGuestsLoginUntilItHasAStore(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		a := newCounterApp(t, harness.NewServe, "--backend-wait", "5s")
		a.app.CreateWithGuests(t, a.node)
		stop := a.start("first", store.Dir(a.dir))
		a.expectPost("lobby", "200 1")

		appURL := "http://" + a.node.Client + "/" + a.app.ID
		_, body := a.node.Do(http.MethodPost, appURL+"/login/anonymous", http.Header{"Content-Type": {"application/json"}}, `{"renewable": true}`)
		var guest struct{ Token string }
		harness.Check(t, json.Unmarshal([]byte(body), &guest))
		expectRenewal := func(want string) {
			t.Helper()
			_, body := a.node.Do(http.MethodPost, appURL+"/renew", http.Header{"Authorization": {guest.Token}}, "")
			if !strings.Contains(body, want) {
				t.Fatalf("the renewal returned %s, want %s", body, want)
			}
		}
		snapshot := a.saveSnapshot()
		stop()

		a.loseDisk()
		a.app.CreateWithGuests(t, a.node.Start())
		expectRenewal("no_backend")
		a.start("second", store.Dir(a.dir))
		a.expectRejected("second", admin.StoreForeign)
		expectRenewal("no_backend")
		a.adopt("second") // the operator accepts the loss of the former cluster
		a.expectPost("lobby", "200 2")
		time.Sleep(5 * time.Second) // the backend's health reaches the node
		expectRenewal("not_renewable")

		a.node.Kill()
		a.restoreSnapshot(snapshot)
		expectRenewal(`"token"`)
	})
}
