package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trunkline-edge/trunkline/sdk/store"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

var production, staging = strings.Repeat("a", 32), strings.Repeat("b", 32)

const usedByProduction = "the store is in use: .*fra.* serves the cluster aaaaaaaaaaaa"

// addBackend writes the file of a backend on another host.
func addBackend(t *testing.T, dir, kind, cluster string) (stop func()) {
	name := kind + "-" + cluster + "-" + strings.Repeat("1", 16)
	testenv.Check(t, store.Dir(dir).Create(t.Context(), "store", name, []byte(`{"host":"fra"}`)))
	return func() { testenv.Check(t, store.Dir(dir).Delete(t.Context(), "store", name)) }
}

func TestStoreProbeFindsTheBackendsOfOtherClusters(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"running", "claim"} {
		dir := newStoreWithARoom(t)
		runStore(t, exitOK, dir, "probe")
		stop := addBackend(t, dir, kind, production)
		expectMatch(t, runStore(t, exitFailed, dir, "probe"), usedByProduction)
		expectMatch(t, runStore(t, exitFailed, dir, "probe", "--except", staging), usedByProduction)
		runStore(t, exitOK, dir, "probe", "--except", production)
		runStore(t, exitUsage, dir, "probe", "--except", production[:12])
		stop()
		runStore(t, exitOK, dir, "probe")
	}
}

// Proves rule 39.6.
func TestStoreProbeFindsAnOwnerWhoseBackendsAreStopped(t *testing.T) {
	t.Parallel()
	dir := newStoreWithARoom(t)
	runStore(t, exitOK, dir, "probe", "--except", staging)

	mark := "00000007 " + strings.Repeat("c", 32) + " 1 " + production + "\n"
	testenv.Check(t, store.Dir(dir).Create(t.Context(), "store", "cluster-0000000001", []byte(mark)))
	for _, other := range []string{staging, ""} {
		expectMatch(t, runStore(t, exitFailed, dir, "probe", "--except", other), "belongs to the cluster aaaaaaaaaaaa.*set-aside")
	}
	runStore(t, exitOK, dir, "probe", "--except", production)
	runStore(t, exitOK, dir, "probe")
}

// Rule 39.9: A store moves only after its backends have stopped.
func TestMoveLeavesAStoreInUseAlone(t *testing.T) {
	t.Parallel()
	dir, target := newStoreWithARoom(t), filepath.Join(t.TempDir(), "target")
	addBackend(t, dir, "running", production)
	expectMatch(t, runStore(t, exitFailed, dir, "copy", "--to", target, "--move"), usedByProduction+".*--force")
	if _, err := store.Check(t.Context(), store.Dir(dir)); err != nil {
		t.Errorf("the source is closed: %v", err)
	}
	if _, err := os.Stat(target); err == nil {
		t.Error("the command has created the target")
	}

	runStore(t, exitOK, dir, "copy", "--to", target)
	runStore(t, exitOK, dir, "copy", "--to", target, "--move", "--force")
	runStore(t, exitOK, dir, "copy", "--to", target, "--move") // a repeated move ignores the crashed backend too
	runStore(t, exitOK, target, "probe")
}
