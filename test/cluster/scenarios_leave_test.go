//go:build e2e

package cluster

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/trunkline-edge/trunkline/test/faultnet"
	"github.com/trunkline-edge/trunkline/test/harness"
	"github.com/trunkline-edge/trunkline/test/testenv"
)

const (
	departureLimit = 2 * time.Second
	relayLimit     = 3 * time.Second // for rooms across a cut line between regions, before limitInLayout
)

// scriptBackend is the backend that runs in JavaScript, in a scenario with both languages.
const scriptBackend = "b2"

const rolesScript = "testdata/roles.mjs"

// startScript runs the JavaScript twin of a role on a host.
func startScript(t *testing.T, host *faultnet.Host, script, kind string, role harness.Role, onEvent func(event)) *harness.Process {
	testenv.NeedTools(t, "node")
	fields, err := json.Marshal(role)
	harness.Check(t, err)
	cmd := host.Command("node", "--experimental-websocket", script, kind, string(fields))
	return harness.Start(t, "js-"+host.Name, cmd, func(line string) {
		var e event
		if json.Unmarshal([]byte(line), &e) == nil {
			onEvent(e)
		}
	})
}

// followerWithClients returns the follower with most clients, and gives it a backend in each language. The leader gets the third.
func (r *rig) followerWithClients() (follower, leader *harness.Node) {
	leader = r.nodes.WaitLeader()
	if r.run > 0 { // earlier runs gather the clients at the leader
		heal := r.resetClients(leader)
		r.waitAnswers()
		heal()
	}
	follower = r.nodes.NodeByName(r.busiest(func(_ *checker, c *clientSummary) string {
		if c.node == leader.Name {
			return ""
		}
		return c.node
	}))
	r.attachAt("b1", follower)
	r.attachAt(scriptBackend, follower)
	r.attachAt("b3", leader)
	r.endPreparation()
	r.affectNode(follower, atVictim)
	return follower, leader
}

// waitDeserted waits until all backends and clients have left n. A full run then outlasts the node's lease.
func (r *rig) waitDeserted(n *harness.Node) {
	r.waitEffect("all backends and clients leave "+n.Name, func() bool {
		return !slices.ContainsFunc(backendNames, func(name string) bool { return r.ownerOf(name) == n }) &&
			!r.anyClient(func(c clientSummary) bool { return c.node == n.Name })
	})
	r.waitAnswers()
	if scale(r.t, false, true) {
		r.waitGone(n)
		r.waitAnswers()
	}
	r.net.Heal()
}

// cutRegionFromLeader declares no node a victim, so no client may be disconnected.
func cutRegionFromLeader(r *rig) {
	defer r.keepLeases(r.nodes...)()
	leader, follower := r.nodes.WaitLeader(), r.randomFollower()
	r.affectAll()
	r.limits[groupNames[inRoom]] = relayLimit
	r.net.Cut(follower.Host, leader.Host)
	r.waitNewLeader(leader)
	r.waitRenewals(4, r.nodes...)
	r.keepFault(30 * time.Second)
	r.waitAnswers()
	r.net.Heal()
}

func cutFollowerFromLeader(r *rig) {
	if r.layout.distant {
		cutRegionFromLeader(r)
		return
	}
	follower, leader := r.followerWithClients()
	r.net.Cut(follower.Host, leader.Host)
	r.waitDeserted(follower)
}

func cutOffClientsNode(r *rig) {
	follower, _ := r.followerWithClients()
	r.net.Cut(follower.Host, hostsOf(r.nodes, follower)...)
	r.waitDeserted(follower)
}
