//go:build e2e

package cluster

import (
	"time"

	"github.com/trunkline-edge/trunkline/test/harness"
)

const silentNodeLimit = 4 * time.Second

// namedFollower returns a follower that is the only address of a backend, and has that backend's tunnel.
func (r *rig) namedFollower() *harness.Node {
	i := r.run % 2 // the Go and the JavaScript backend take turns
	if r.nodes[i+1] == r.nodes.WaitLeader() {
		i = 1 - i
	}
	r.attachAt(backendNames[i], r.nodes[i+1])
	return r.nodes[i+1]
}

func leaveNamedNode(r *rig) {
	victim := r.namedFollower()
	waitAttached := r.expectEvent("attached")
	r.affectNode(victim, atVictim)
	runCLI(r.t, victim, "leave", "--yes")
	waitAttached()
	r.waitAnswers()
	harness.Check(r.t, victim.Wait())
	victim.Launch()
	r.keepFault(6 * time.Second) // clients back off if their connections last less than 5 s
}

func killNamedNode(r *rig) {
	victim := r.namedFollower()
	waitAttached := r.expectEvent("attached")
	restart := r.killNode(victim)
	waitAttached()
	r.waitAnswers()
	restart()
	r.keepFault(6 * time.Second)
}

// enableTLS spreads the Go clients over all their transports.
func enableTLS(r *rig) {
	var flags, ips []string
	for _, n := range r.nodes {
		ips = append(ips, n.IP)
	}
	flags, r.certFile = harness.TLSFlags(r.t, ips...)
	r.nodes.AddFlags(flags...)
}

func pauseClientNode(r *rig) {
	followers := r.nodes.Running(r.nodes.WaitLeader())
	victim := followers[r.run%len(followers)]
	if !r.anyClient(func(c clientSummary) bool { return c.node == victim.Name }) {
		victim = r.busiestClientNode()
	}
	waitConnected := r.expectEvent("connected")
	r.affectNode(victim, atVictim)
	resume := pause(victim.Process)
	waitConnected()
	r.waitAnswers()
	resume()
	r.keepFault(9 * time.Second)
}
