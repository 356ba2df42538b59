package main

import (
	"strings"
	"testing"
)

func TestIgnoredProfileIsNamedAndCanBeSet(t *testing.T) {
	t.Parallel()
	const warning = "--profile multi-region has no effect, because the cluster has the profile one-region; run 'trunkline profile set multi-region'"
	args := []string{"serve", "--tls", "off", "--node-id", "n1", "--data-dir", t.TempDir()}
	startNode(t, args...).stop(t)
	n := startNode(t, append(args, "--profile", "multi-region")...)
	if log := n.err.String(); !strings.Contains(log, warning) {
		t.Errorf("no warning in the log:\n%s", log)
	}
	for _, out := range []string{n.mustRun(t, "", "profile", "set", "multi-region"), n.mustRun(t, "", "status")} {
		if !strings.Contains(out, "n1, one at a time, so that Raft and gossip get the timeouts of multi-region") {
			t.Errorf("the output names no restart:\n%s", out)
		}
	}
	n.stop(t)
	n = startNode(t, args...)
	if out := n.mustRun(t, "", "status") + n.err.String(); !strings.Contains(out, "multi-region)") || strings.Contains(out, "one at a time") || strings.Contains(out, "--profile") {
		t.Errorf("after a restart without the flag:\n%s", out)
	}
}
