//go:build e2e

package faults

import (
	"testing"

	"github.com/trunkline-edge/trunkline/test/testenv"
)

// Each new leader is killed as soon as the previous leader has rejoined.
//
// Proves rule 24.1.
func TestLeaderKilledAgainAndAgain(t *testing.T) {
	runScenario(t, 3, func(w *scenario) {
		for range testenv.Scale(6, 20) {
			leader := w.Leader()
			w.kill(leader)
			w.waitForLeader(w.nodesExcept(leader)...)
			w.waitAcks(20)
			leader.Start().WaitJoined()
		}
	})
}

// Killing a follower must not change the leader or end the other nodes' leases.
func TestFollowerKilledAndRestarted(t *testing.T) {
	runScenario(t, 3, func(w *scenario) {
		for range testenv.Scale(2, 10) {
			before, leader, n := w.leases(), w.Leader(), w.Follower()
			w.kill(n)
			w.waitAcks(50)
			n.Start().WaitJoined()
			w.waitAcks(20)
			w.checkLeasesKept(before, w.nodesExcept(n)...)
			if now := w.Leader(); now != leader {
				w.t.Errorf("the leader changed from %s to %s", leader.Name, now.Name)
			}
		}
	})
}

// When all nodes are killed at once, the table survives and epochs keep increasing.
//
// Proves rule 24.1.
func TestAllKilledAtOnce(t *testing.T) {
	runScenario(t, 3, func(w *scenario) {
		for range testenv.Scale(2, 6) {
			newest := w.history.highestEpoch()
			for _, n := range w.All() {
				w.kill(n)
			}
			for _, n := range w.All() {
				n.Start()
			}
			for _, n := range w.All() {
				n.WaitJoined()
			}
			w.waitAcks(50)
			if again := w.history.highestEpoch(); again <= newest {
				w.t.Errorf("epoch %d after %d", again, newest)
			}
		}
	})
}

// A leader that restarts at another address keeps its Raft server ID.
func TestNodeComesBackAtAnotherAddress(t *testing.T) {
	runScenario(t, 3, func(w *scenario) {
		for i := range testenv.Scale(1, 2) {
			n := w.Leader()
			before := n.Get().OwnStatus().Server
			w.kill(n)
			w.waitAcks(20)
			n.Move([]string{"10.8.0.1", "10.8.0.2"}[i])
			n.Start().WaitJoined()
			w.waitAcks(20)
			if now := n.Get().OwnStatus().Server; now != before {
				w.t.Errorf("the server ID of %s changed from %s to %s", n.Name, before, now)
			}
		}
		w.waitGossip(w.All()...)
	})
}
