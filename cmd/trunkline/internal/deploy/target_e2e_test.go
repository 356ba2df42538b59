//go:build e2e

package deploy

import (
	"fmt"
	"strings"
	"testing"
)

func TestCommandGoesToAHostWithANode(t *testing.T) {
	for _, c := range []struct {
		hosts, flag, want string
		warnings          int
	}{
		{"down stopped running ready1 ready2", "", "ready1", 1},
		{"ready down", "", "ready", 0},
		{"stopped running1 running2 down", "", "running1", 1},
		{"down ready stopped", "stopped", "stopped", 0},
		{"down ready1 ready2", "R2", "ready2", 0},
		{"down ready1 ready2", "node-ready2", "ready2", 1},
		{"down stopped", "", "no reachable host has a running node", 1},
		{"down ready", "down", "down (line 4): the SSH connection failed: Connection timed out", 0},
		{"ready stopped", "typo", `no reachable host matches --host "typo"; choose from node-ready (ready), node-stopped (stopped)`, 0},
		{"down down", "", "no host is reachable", 2},
	} {
		target, warnings := fakeTarget(t, "", strings.Fields(c.hosts)...)
		target.Host = c.flag
		h, hangUp, err := target.choose(t.Context())
		got := fmt.Sprint(err)
		if err == nil {
			got = h.name
			hangUp()
		}
		if !strings.HasPrefix(got, c.want) || len(*warnings) != c.warnings {
			t.Errorf("%s with --host %q: got %q and the warnings %q, want %q", c.hosts, c.flag, got, *warnings, c.want)
		}
	}
}
