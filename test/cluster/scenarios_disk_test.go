//go:build e2e

package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// disturbSyncs returns when a sync of the node has met the fault.
func (r *rig) disturbSyncs(n *harness.Node, fault syncFault) (repair func()) {
	hasEffect, repair := r.injectSyncFault(n, fault)
	r.waitEffect("a sync meets the fault", hasEffect)
	return repair
}

func hangLeadersDisk(r *rig) {
	leader := r.nodes.WaitLeader()
	defer r.keepLeases(r.nodes.Running(leader)...)()
	r.affectAll()
	r.affectNode(leader, atSilentNode)
	repair := r.disturbSyncs(leader, syncFault{delay: 10 * time.Second})
	r.timed("new leader", 6*time.Second, func() { r.waitNewLeader(leader) })
	r.keepFault(10 * time.Second)
	repair()
	r.restartIfExited(leader)
}

func failLeadersDisk(r *rig) {
	leader := r.nodes.WaitLeader()
	r.affectNode(leader, atVictim)
	repair := r.disturbSyncs(leader, syncFault{fails: true})
	if leader.Wait() == nil || !strings.Contains(leader.Log(), syscall.EIO.Error()) {
		r.t.Error("the node must log the error and exit with a failure")
	}
	repair()
	r.waitElection(leader)
	r.waitAnswers()
	leader.Launch()
}

func slowLeadersDisk(r *rig) {
	defer r.keepLeases(r.nodes...)()
	leader := r.nodes.WaitLeader()
	repair := r.disturbSyncs(leader, syncFault{delay: 300 * time.Millisecond})
	r.control.waitCreate(leader)
	r.keepFault(30 * time.Second)
	repair()
}

func mountSmallDisk(r *rig) {
	dir := r.nodes[0].DataDir
	harness.Check(r.t, os.Mkdir(dir, 0o700))
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=24m,mode=700"); err != nil {
		testenv.SkipOrFail(r.t, "mount tmpfs: %v", err)
	}
	r.t.Cleanup(func() { harness.Check(r.t, syscall.Unmount(dir, syscall.MNT_DETACH)) })
}

// fillerEntry is the size of a log entry of writeFiller.
const fillerEntry = 15_000

// writeFiller changes the settings of the apps in turn, 32 times at once. It ignores errors.
func (r *rig) writeFiller(via *harness.Node, apps []string, round int) {
	var batch sync.WaitGroup
	for i := round * 32; i < (round+1)*32; i++ {
		change := admin.SettingsChange{PinnedLogin: fmt.Appendf(nil, `{"nickname":{},"filler":"%*d"}`, fillerEntry, i)}
		batch.Go(func() { _, _ = via.AdminAPI().SetApp(r.t.Context(), apps[i%len(apps)], change) })
	}
	batch.Wait()
}

func (r *rig) createApps(count int) []string {
	ids := make([]string, count)
	var g errgroup.Group
	g.SetLimit(32)
	for i := range ids {
		g.Go(func() error {
			app, err := r.nodes[0].AdminAPI().CreateApp(r.t.Context(), admin.CreateAppRequest{})
			ids[i] = app.ID
			return err
		})
	}
	harness.Check(r.t, g.Wait())
	return ids
}

func fillLeadersDisk(r *rig) {
	small, other, apps := r.nodes[0], r.nodes[1], r.createApps(1)
	if leader := r.nodes.WaitLeader(); leader != small {
		r.t.Fatalf("leader = %s, want the node that formed the cluster", leader.Name)
	}
	r.affectAll()
	r.affectNode(small, atSilentNode)
	round, lease := 0, small.Status().LeaseID
	harness.WaitWithin(r.t, 2*harness.Timeout, "a full disk", func() bool {
		r.writeFiller(other, apps, round)
		round++
		return strings.Contains(small.Log(), "no space left")
	})
	r.waitNewLeader(small)
	r.control.waitCreate(other)
	if scale(r.t, false, true) {
		// The node is gone only for a moment, because it gets its next lease before it has to store anything.
		r.waitEffect("the lease of "+small.Name+" ends", func() bool {
			member, isListed := other.Members()[small.Name]
			return isListed && member.LeaseID != lease
		})
		r.waitAnswersUpTo(atSilentNode)
	}
	harness.Check(r.t, syscall.Mount("tmpfs", small.DataDir, "tmpfs", syscall.MS_REMOUNT, "size=256m,mode=700"))
	r.restartIfExited(small)
}

// installSnapshotSlowly grows the table to 30 MB, and the log until its start is deleted. Then a node joins at 20 Mbit/s.
func installSnapshotSlowly(r *rig) {
	r.affectAll()
	leader, apps := r.nodes.WaitLeader(), r.createApps(2000)
	for round := range 140 << 20 / fillerEntry / 32 {
		r.writeFiller(leader, apps, round)
	}
	r.waitRecovered()
	r.endPreparation()
	defer r.keepLeases(r.nodes...)()
	leader, all := r.nodes.WaitLeader(), r.nodes[:3:3]
	all.Add(harness.NewServeOn(r.t, r.net.Host("spare")))
	late, term, began := all[3], leader.Peers().Term, time.Now()
	r.net.LimitRate(leader.Host, late.Host, 20e6/8)
	late.Launch()
	r.waitEffect("a snapshot arrives", func() bool { return len(raftFiles(late, "snapshots/*/state.bin")) > 0 })
	r.control.waitCreate(leader)
	late.WaitReady()
	if took := time.Since(began); took < 5*time.Second {
		r.t.Errorf("the node joined in %v, so the rate limit had no effect", took)
	}
	if now := leader.Peers().Term; now != term {
		r.t.Errorf("term %d became %d", term, now)
	}
	r.net.Heal()
	late.Stop()
}

func raftFiles(n *harness.Node, pattern string) []string {
	files, _ := filepath.Glob(filepath.Join(n.DataDir, "raft", pattern))
	return files
}

// damageLog flips a bit near the start of a stopped follower's log. In every second run, it overwrites the log's end instead.
func damageLog(r *rig) {
	leader := r.nodes.WaitLeader()
	victim := r.nodes.Running(leader)[r.run/2%2]
	restart := r.killNode(victim)
	victim.Join = leader
	files := raftFiles(victim, "log-*")
	newest := files[len(files)-1]
	data, err := os.ReadFile(newest)
	harness.Check(r.t, err)
	if r.run%2 == 0 {
		data[64+r.random.IntN(900)] ^= 4
	} else {
		copy(data[len(strings.TrimRight(string(data), "\x00"))-8:], "damaged!")
	}
	harness.Check(r.t, os.WriteFile(newest, data, 0o600))
	restart()
	r.waitEffect("the node discards the damaged data", func() bool {
		now, _ := os.ReadFile(newest) // a damaged end looks like a torn write, which the node erases silently
		return strings.Contains(victim.Log(), "is damaged") || r.run%2 == 1 && !strings.Contains(string(now), "damaged!")
	})
}
