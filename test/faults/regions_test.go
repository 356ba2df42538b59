//go:build e2e

package faults

import (
	"fmt"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/cluster"
	"github.com/trunkline-edge/trunkline/cluster/clustertest"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/test/memnet"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Round trips take 80 to 220 ms, and 5% of packets are lost. No live node loses its lease, even when the leader dies.
//
// Proves rule 24.1.
func TestThreeRegionsWithLoss(t *testing.T) {
	clustertest.Bubble(t, threeRegionsWithLoss)
}

func threeRegionsWithLoss(t *testing.T) {
	w := newScenario(t, clustertest.NewCluster(t))
	w.Configure = func(_ string, c *cluster.Config) { c.Profile = placement.MultiRegion }
	for i, region := range []string{"eu", "us", "ap"} {
		w.Add([]string{"n1", "n2", "n3"}[i], region)
	}
	for _, p := range []struct {
		a, b string
		rtt  time.Duration
	}{{"n1", "n2", 80}, {"n1", "n3", 150}, {"n2", "n3", 220}} {
		w.Net.SetBoth(p.a, p.b, memnet.Path{Delay: p.rtt * time.Millisecond / 2, Jitter: 15 * time.Millisecond, Loss: 0.05})
	}
	for _, n := range w.All() {
		n.Start().WaitJoined()
	}
	w.waitJoined(3)
	before := w.leases()
	w.startWorkload()
	time.Sleep(testenv.Scale(8*time.Second, 2*time.Minute))
	w.waitAcks(20)
	w.checkLeasesKept(before, w.All()...)
	w.WaitUntil("a packet is lost", func() bool { // gossip sends so few packets that a single path may lose none
		for _, from := range []string{"n1", "n2", "n3"} {
			for _, to := range []string{"n1", "n2", "n3"} {
				if from != to && w.Net.Traffic(from, to).Lost > 0 {
					return true
				}
			}
		}
		return false
	})

	// Most elections must finish within the lease duration, but a split vote occasionally makes an election slow. Keep
	// killing leaders until fast elections outnumber slow elections by two.
	lease := cluster.TimesOf(placement.MultiRegion).Lease
	for fast, slow := 0, 0; fast < slow+2; {
		if slow == 5 {
			t.Fatalf("%d of %d elections took longer than a lease of %v", slow, fast+slow, lease)
		}
		before, leader := w.leases(), w.Leader()
		began := time.Now()
		w.kill(leader)
		w.waitForLeader(w.nodesExcept(leader)...)
		if time.Since(began) > lease {
			slow++
		} else {
			fast++
		}
		w.waitAcks(10)
		w.checkLeasesKept(before, w.nodesExcept(leader)...)
		leader.Start()
		w.waitJoined(3)
	}
	w.verify()
}

// All nodes in the leader's region die at once. A node in another region becomes the leader, and the surviving nodes keep
// their leases.
//
// Proves rule 23.1.
func TestRegionsDieInTurn(t *testing.T) {
	clustertest.Bubble(t, regionsDieInTurn)
}

func regionsDieInTurn(t *testing.T) {
	w := newScenario(t, clustertest.NewCluster(t))
	w.Configure = func(_ string, c *cluster.Config) { c.Profile = placement.MultiRegion }
	for i, region := range []string{"eu", "eu", "us", "us", "ap"} {
		w.Add(fmt.Sprintf("n%d", i+1), region).Start().WaitJoined()
	}
	w.waitJoined(5)
	w.startWorkload()
	for range testenv.Scale(2, 10) {
		region := w.Leader().Region
		var lost, rest []*clustertest.Node
		for _, n := range w.All() {
			if n.Region == region {
				lost = append(lost, n)
			} else {
				rest = append(rest, n)
			}
		}
		before := w.leases()
		for _, n := range lost {
			w.kill(n)
		}
		w.waitForLeader(rest...)
		w.waitAcks(20)
		w.checkLeasesKept(before, rest...)
		for _, n := range lost {
			n.Start()
		}
		w.waitJoined(5)
	}
	w.verify()
}
