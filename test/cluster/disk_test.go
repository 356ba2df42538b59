package cluster

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Another node becomes the leader when the leader's disk is full. The old leader rejoins the cluster once disk space is
// freed.
func TestLeadersDiskIsFull(t *testing.T) {
	w := newScenario(t, oneRegion)
	small, others := w.nodes[0], w.nodes[1:]
	harness.Check(t, os.Mkdir(small.DataDir, 0o700))
	if err := syscall.Mount("tmpfs", small.DataDir, "tmpfs", 0, "size=24m,mode=700"); err != nil {
		testenv.SkipOrFail(t, "mount tmpfs: %v", err)
	}
	t.Cleanup(func() { harness.Check(t, syscall.Unmount(small.DataDir, syscall.MNT_DETACH)) })
	w.nodes.Start().WaitHealthy()
	l := w.startWorkload(workloadConfig{backends: 2, players: 6, tunnels: others.TunnelAddrs(), clientNodes: others})
	if leader := w.nodes.WaitLeader(); leader != small {
		t.Fatalf("leader = %s, want the node that formed the cluster", leader.Name)
	}

	filler, err := small.AdminAPI().CreateApp(t.Context(), admin.CreateAppRequest{})
	harness.Check(t, err)
	entries := 0
	harness.WaitWithin(t, 2*harness.Timeout, "a new leader", func() bool {
		var batch sync.WaitGroup
		for i := range 32 {
			entries++
			change := admin.SettingsChange{PinnedLogin: fmt.Appendf(nil, `{"nickname":{},"filler":"%15000d"}`, entries)}
			batch.Go(func() { _, _ = others[i%2].AdminAPI().SetApp(t.Context(), filler.ID, change) })
		}
		batch.Wait()
		return hasNewLeader(others[0], small) && strings.Contains(small.Log(), "no space left")
	})
	l.waitCreate(others[0])

	harness.Check(t, syscall.Mount("tmpfs", small.DataDir, "tmpfs", syscall.MS_REMOUNT, "size=256m,mode=700"))
	harness.WaitFor(t, "the node to recover", func() bool {
		if !small.Running() {
			small.Start() // restart the node, as a process supervisor would
		}
		return small.Ready() && w.nodes.AllLive()
	})
	l.verify()
}
