package cluster_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// backUp stores a record and an invite. It returns a snapshot and a copy of the key file.
func backUp(t *testing.T, n *clustertest.Node) (snapshot []byte, keyFile string) {
	testenv.Check(t, n.Get().PutRecord(t.Context(), "webhooks/a", []byte("url")))
	invite(t, n, time.Hour)
	var saved bytes.Buffer
	_, err := n.Get().SnapshotSave(&saved)
	testenv.Check(t, err)
	return saved.Bytes(), copyKeyFile(t, n)
}

func copyKeyFile(t *testing.T, n *clustertest.Node) string {
	path := filepath.Join(t.TempDir(), "cluster.key")
	testenv.Check(t, os.WriteFile(path, n.Keys().File(), 0o600))
	return path
}

func checkRestoredRecords(t *testing.T, n *cluster.Node) {
	t.Helper()
	if data, _ := n.Record("webhooks/a"); string(data) != "url" || len(n.Records("")) != 1 {
		t.Errorf("the webhook is %q, among the records %q", data, n.Records(""))
	}
}

// Rule 24.7: A restore keeps every encrypted record, or names it. It needs no running cluster first, and ends no backend whose
// secret is in the snapshot and has not been removed.
func TestRestoreAfterRotationNamesOrReencryptsRecords(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		n, old := c.Leader(), c.Keys.Primary().ID()
		snapshot, oldKeyFile := backUp(t, n)
		id, err := n.Get().Rotation.Add(t.Context(), nil)
		testenv.Check(t, err)
		testenv.Check(t, n.Get().Rotation.Use(t.Context(), id))
		testenv.Check(t, n.Get().Rotation.Drop(t.Context(), old))
		restore := func(keyFile, oldKeyFile string) (cluster.RestoreReport, error) {
			return cluster.RestoreSnapshot(cluster.RestoreConfig{DataDir: n.Dir, KeyFile: keyFile, OldKeyFile: oldKeyFile}, bytes.NewReader(snapshot))
		}
		keyFile, webhook := copyKeyFile(t, n), []cluster.SealedRecord{{Name: "webhooks/a", Secret: old}}
		n.Crash()
		if report, err := restore("", ""); err != nil || !slices.Equal(report.Unchecked, webhook) {
			t.Errorf("without a key file: %+v, %v", report, err)
		}
		if _, err := restore("", oldKeyFile); err == nil || !strings.Contains(err.Error(), "requires the node's --key-file") {
			t.Errorf("with only the old key file: %v", err)
		}
		if report, err := restore(keyFile, ""); err != nil || !slices.Equal(report.Unreadable, webhook) {
			t.Errorf("with only the current key file: %+v, %v", report, err)
		}
		n.Start().WaitJoined().Record("webhooks/a")
		n.Get().Record("webhooks/a")
		if count := strings.Count(c.Log(), "unreadable record"); count != 1 {
			t.Errorf("the unreadable record was logged %d times", count)
		}
		n.Crash()
		if report, err := restore(keyFile, oldKeyFile); err != nil || report.Reencrypted != 1 || report.Unreadable != nil {
			t.Errorf("with both key files: %+v, %v", report, err)
		}
		checkRestoredRecords(t, n.Start().WaitJoined())
	})
}

// Proves rule 24.7.
func TestRestoreCreatesTheDataDirectory(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		n := c.Leader()
		snapshot, keyFile := backUp(t, n)
		c.Configure = func(_ string, cfg *cluster.Config) { cfg.Keys = nil }
		restore := func(cfg cluster.RestoreConfig) error {
			testenv.Check(t, os.RemoveAll(n.Dir))
			cfg.DataDir, cfg.NodeID = n.Dir, n.Name
			_, err := cluster.RestoreSnapshot(cfg, bytes.NewReader(snapshot))
			return err
		}
		n.Crash()
		if err := restore(cluster.RestoreConfig{}); err == nil || !strings.Contains(err.Error(), "--old-key-file") {
			t.Errorf("without a key file: %v", err)
		}
		testenv.Check(t, restore(cluster.RestoreConfig{KeyFile: keyFile}))
		if _, err := n.Open(); err == nil || !strings.Contains(err.Error(), "set --key-file") {
			t.Errorf("a start without the key file of the restore: %v", err)
		}
		testenv.Check(t, restore(cluster.RestoreConfig{OldKeyFile: keyFile}))
		checkRestoredRecords(t, n.Start().WaitJoined())
		c.Configure = nil
		checkRestoredRecords(t, c.Add("n2", "eu").Start().WaitJoined())
	})
}

// copyingReader copies a directory at its first read, which gives the state after a kill at that moment.
type copyingReader struct {
	io.Reader
	from, to string
}

func (r *copyingReader) Read(b []byte) (int, error) {
	if _, err := os.Stat(r.to); err != nil {
		if err := copyDir(r.from, r.to); err != nil {
			return 0, err
		}
	}
	return r.Reader.Read(b)
}

func TestNodeDoesNotStartAfterAKilledRestore(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		n := clustertest.Form(t, 1).Leader()
		snapshot, keyFile := backUp(t, n)
		n.Crash()
		cfg, killed := cluster.RestoreConfig{DataDir: n.Dir, KeyFile: keyFile}, filepath.Join(t.TempDir(), "killed")
		_, err := cluster.RestoreSnapshot(cfg, &copyingReader{bytes.NewReader(snapshot), n.Dir, killed})
		testenv.Check(t, errors.Join(err, os.RemoveAll(n.Dir), os.Rename(killed, n.Dir)))
		if _, err := cluster.RestoreSnapshot(cfg, strings.NewReader("no snapshot")); err == nil {
			t.Fatal("restored an invalid snapshot")
		}
		if _, err := n.Open(); err == nil || !strings.Contains(err.Error(), "interrupted") {
			t.Fatalf("a start after the kill: %v", err)
		}
		_, err = cluster.RestoreSnapshot(cfg, bytes.NewReader(snapshot))
		testenv.Check(t, err)
		checkRestoredRecords(t, n.Start().WaitJoined())
	})
}

func TestInvitedNodeRejoinsByAddress(t *testing.T) {
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Form(t, 1)
		useInvites(c, map[string]*trust.Invite{"n2": invite(t, c.Leader(), time.Hour)})
		n := c.Add("n2", "eu")
		n.Start().WaitJoined()
		c.Configure = func(_ string, cfg *cluster.Config) { cfg.Keys = nil }
		n.Restart().WaitJoined()
	})
}
