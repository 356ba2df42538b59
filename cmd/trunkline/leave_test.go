package main

import (
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// A node must exit after leaving the cluster instead of rejoining, even if it has only just started.
func TestNodeExitsAfterLeave(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	key := writeKeyFile(t)
	serve := func(name string, more ...string) *testNode {
		args := []string{"serve", "--tls", "off", "--node-id", name, "--data-dir", filepath.Join(dir, name), "--key-file", key, "--drain", "1s"}
		return startNode(t, append(args, more...)...)
	}
	first := serve("n1")
	join := []string{"--join", first.ports.Node[0]}
	serve("n2", join...)
	leaver := serve("n3", join...)
	leaver.mustRun(t, "", "leave", "--yes")
	select {
	case status := <-leaver.status:
		leaver.status = nil
		if log := leaver.err.String(); status != exitOK || strings.Contains(log, "rejoining") {
			t.Errorf("status %d:\n%s", status, log)
		}
	case <-time.After(20 * time.Second):
		t.Errorf("the node did not stop:\n%s", leaver.err.String())
	}
}
