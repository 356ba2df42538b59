package cluster_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/testenv"
	"github.com/trunkline-edge/trunkline/wire"
)

var (
	leakedSecret, newSecret = placement.SecretOf("leaked"), placement.SecretOf("new")
	shareLink               = cluster.ShareRecords + "/" + app.String() + "/1-a"
)

// putTokenKey publishes a token key, as each node does when it starts.
func putTokenKey(t *testing.T, n *clustertest.Node) (id string) {
	public, _, _ := ed25519.GenerateKey(rand.Reader)
	id = n.Name + ".1"
	testenv.Check(t, n.Get().PutKey(t.Context(), id, public))
	return id
}

// backUpApp creates an app with leakedSecret and a share link. It returns a snapshot and a copy of the key file.
func backUpApp(t *testing.T, n *clustertest.Node) (snapshot []byte, keyFile string) {
	putTokenKey(t, n)
	testenv.Check(t, n.Get().PutApp(t.Context(), app, leakedSecret, placement.AppSettings{Name: "game"}))
	testenv.Check(t, n.Get().PutRecord(t.Context(), shareLink, nil))
	return backUp(t, n)
}

func revokeAccess(t *testing.T, n *cluster.Node) {
	testenv.Check(t, n.AddSecret(t.Context(), app, newSecret))
	testenv.Check(t, n.RemoveSecret(t.Context(), app, leakedSecret.Hash))
	testenv.Check(t, n.PutBan(t.Context(), placement.Ban{App: app, User: "eve", Expires: time.Now().Add(time.Hour).Unix()}))
	testenv.Check(t, n.DeleteRecords(t.Context(), shareLink))
}

func checkAccessIsRevoked(t *testing.T, table *placement.Table) {
	t.Helper()
	if a, _ := table.App(app); !slices.Equal(a.Secrets, []placement.Secret{newSecret}) {
		t.Errorf("the app has the secrets %x, want only the new one", a.Secrets)
	}
	if _, banned := table.ActiveBan(app, "eve", time.Now().Unix()); !banned {
		t.Error("the ban is lifted")
	}
	if _, exists := table.Record(shareLink); exists {
		t.Error("the share link is valid again")
	}
}

func restore(t *testing.T, cfg cluster.RestoreConfig, snapshot []byte) cluster.RestoreReport {
	t.Helper()
	report, err := cluster.RestoreSnapshot(cfg, bytes.NewReader(snapshot))
	testenv.Check(t, err)
	return report
}

func checkListsUnconfirmed(t *testing.T, report cluster.RestoreReport, secret placement.Secret) {
	t.Helper()
	want := []string{wire.AppID(secret.Hash).String()}
	if len(report.Secrets) != 1 || report.Secrets[0].IsCurrent || !slices.Equal(report.Secrets[0].Fingerprints, want) {
		t.Errorf("reported %+v, want the unconfirmed secret %s", report.RevocationsReport, want)
	}
}

func TestRepeatedRestoresKeepRevocations(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		n := clustertest.Form(t, 1).Leader()
		snapshot, _ := backUpApp(t, n)
		revokeAccess(t, n.Get())
		for range 2 {
			n.Crash()
			if report := restore(t, cluster.RestoreConfig{DataDir: n.Dir}, snapshot); report.KeptFrom != n.Dir || !report.Secrets[0].IsCurrent {
				t.Errorf("reported %+v", report.RevocationsReport)
			}
			checkAccessIsRevoked(t, n.Start().WaitJoined().Table())
		}
	})
}

func TestRestoreOntoABlankDiskKeepsRevocationsOrListsTheSecrets(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		n := clustertest.Form(t, 1).Leader()
		snapshot, keyFile := backUpApp(t, n)
		revokeAccess(t, n.Get())
		n.Crash()
		previous := filepath.Join(t.TempDir(), "previous")
		testenv.Check(t, os.Rename(n.Dir, previous))

		cfg := cluster.RestoreConfig{DataDir: t.TempDir(), NodeID: n.Name, KeyFile: keyFile}
		checkListsUnconfirmed(t, restore(t, cfg, snapshot), leakedSecret)

		cfg.DataDir, cfg.PreviousDataDirs = n.Dir, []string{previous}
		restore(t, cfg, snapshot)
		checkAccessIsRevoked(t, n.Start().WaitJoined().Table())
	})
}

func TestRestoreIgnoresAnOlderTable(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		backUpApp(t, c.Leader())
		c.WaitConverged()
		stale := c.Follower()
		stale.Crash()
		revokeAccess(t, c.Leader().Get())
		snapshot, _ := backUp(t, c.Leader())
		checkListsUnconfirmed(t, restore(t, cluster.RestoreConfig{DataDir: stale.Dir}, snapshot), newSecret)
	})
}

func TestRestoreIgnoresTheTableOfANewCluster(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		n := clustertest.Form(t, 1).Leader()
		snapshot, _ := backUpApp(t, n)
		n.Crash()
		testenv.Check(t, os.RemoveAll(n.Dir))
		time.Sleep(24 * time.Hour) // gives the new cluster a higher generation
		testenv.Check(t, n.Start().WaitJoined().PutApp(t.Context(), app, newSecret, placement.AppSettings{}))
		putTokenKey(t, n)
		n.Crash()
		checkListsUnconfirmed(t, restore(t, cluster.RestoreConfig{DataDir: n.Dir}, snapshot), leakedSecret)
	})
}

func TestRestoreKeepsARemovedNodesTokensInvalid(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 3)
		c.WaitVoters(3)
		n, stolen := c.Leader(), c.Follower()
		stolenKey := putTokenKey(t, stolen)
		snapshot, keyFile := backUpApp(t, n)
		stolen.Crash()
		testenv.Check(t, n.Get().Revoke(t.Context(), stolen.Name))
		testenv.Check(t, n.Get().ForceRemove(t.Context(), stolen.Name))
		late := c.Add("n4", "eu")
		late.Start().WaitJoined()
		testenv.Check(t, n.Get().Revoke(t.Context(), late.Name))
		for _, other := range c.All() {
			other.Kill()
		}

		cfg := cluster.RestoreConfig{DataDir: t.TempDir(), NodeID: late.Name, KeyFile: keyFile, PreviousDataDirs: []string{n.Dir}}
		if _, err := cluster.RestoreSnapshot(cfg, bytes.NewReader(snapshot)); err == nil || !strings.Contains(err.Error(), "is revoked") {
			t.Errorf("a restore as a revoked node: %v", err)
		}
		if report := restore(t, cluster.RestoreConfig{DataDir: n.Dir}, snapshot); !slices.Equal(report.Revoked, []string{late.Name}) {
			t.Errorf("the revoked nodes are %q, want %s", report.Revoked, late.Name)
		}
		n.Join = nil
		table := n.Start().WaitJoined().Table()
		if _, ok := table.Key(stolenKey); ok || len(table.Keys()) != 1 {
			t.Errorf("the token keys are %v, want only that of %s", table.Keys(), n.Name)
		}
	})
}

func TestRestoreKeepsLoginsAndRoutes(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		n := clustertest.Form(t, 1).Leader()
		node, ctx := n.Get(), t.Context()
		deletedApp := wire.AppID(newSecret.Hash)
		testenv.Check(t, node.PutApp(ctx, deletedApp, newSecret, placement.AppSettings{}))
		backUpApp(t, n)
		for host, owner := range map[string]wire.AppID{"changed.test": app, "deleted.test": app, "taken.test": deletedApp, "back.test": deletedApp} {
			testenv.Check(t, node.PutRoute(ctx, placement.Route{Host: host, App: owner, ServerLogin: true}))
		}
		snapshot, _ := backUp(t, n)

		const guestsOff = `{"anonymous":false}`
		testenv.Check(t, node.SetApp(ctx, app, func(s *placement.AppSettings) { s.PinnedLogin = []byte(guestsOff) }))
		testenv.Check(t, node.DeleteApp(ctx, deletedApp))
		testenv.Check(t, node.DeleteRoute(ctx, app, "deleted.test"))
		for _, host := range []string{"changed.test", "*.taken.test"} {
			testenv.Check(t, node.PutRoute(ctx, placement.Route{Host: host, App: app}))
		}
		n.Crash()
		restore(t, cluster.RestoreConfig{DataDir: n.Dir}, snapshot)

		table := n.Start().WaitJoined().Table()
		if got := string(table.Login(app)); got != guestsOff {
			t.Errorf("the logins are %q, want %s", got, guestsOff)
		}
		serverLogins := map[string]bool{}
		for _, route := range table.Routes().All {
			serverLogins[route.Host] = route.ServerLogin
		}
		if want := map[string]bool{"changed.test": false, "*.taken.test": false, "back.test": true}; !maps.Equal(serverLogins, want) {
			t.Errorf("the routes are %v, want %v", serverLogins, want)
		}
	})
}
