//go:build e2e

package cluster

import (
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/admin"
	"github.com/trunkline-edge/trunkline/test/harness"
)

// serveWithoutQuorum makes that choice for the app with the store. The rig's other app keeps the default.
func (r *rig) serveWithoutQuorum() {
	if r.run > 0 {
		return
	}
	_, err := r.nodes[0].AdminAPI().CreateApp(r.t.Context(), admin.CreateAppRequest{Secret: r.app.Secret, AllowWeakSecret: true})
	harness.Check(r.t, err)
	runCLI(r.t, r.nodes[0], "apps", "set", r.app.ID, "--without-quorum", "serve")
	r.nodes.WaitAll("the setting", func(n *harness.Node) bool {
		apps, _ := n.AdminAPI().Apps(r.t.Context())
		return slices.ContainsFunc(apps, func(a admin.App) bool { return a.Settings.WithoutQuorum == admin.WithoutQuorumServe })
	})
}

// attachAt moves the backend's tunnel, unless it is at one of the nodes.
func (r *rig) attachAt(backend string, nodes ...*harness.Node) {
	if !slices.Contains(nodes, r.ownerOf(backend)) {
		r.moveTunnel(backend, nodes[0])
	}
}

// loseQuorum kills two voters. The third and the non-voter have all backends, so many messages cross the link between them.
func loseQuorum(r *rig) {
	r.serveWithoutQuorum()
	survivors := harness.Cluster{r.nodes[r.run%3], r.nodes[3]}
	for i, name := range backendNames {
		r.attachAt(name, survivors[i%2])
	}
	for _, n := range survivors { // a node that misses renewals may ask its clients to move, but none of them may wait
		r.affectNode(n, bystander)
	}
	r.limits[groupNames[inRoom]] = bystanderLimit
	var restarts []func()
	for _, n := range r.nodes.Running(survivors...) {
		restarts = append(restarts, r.killNode(n))
	}
	r.waitEffect("both leases expire", func() bool { return !slices.ContainsFunc(survivors, (*harness.Node).Ready) })
	r.waitAnswers()
	replies := len(r.control.events("reply"))
	r.keepFault(45 * time.Second) // longer than --hold
	for range 5 {
		r.waitAnswers()
	}
	if n := len(r.control.events("reply")) - replies; n > 0 {
		r.t.Errorf("the app without the setting received %d replies without a quorum", n)
	}
	if !r.anyClient(func(c clientSummary) bool { return c.node != r.ownerOf(c.backend).Name }) {
		r.t.Error("no message has crossed a link")
	}
	for _, restart := range restarts {
		restart()
	}
}

// splitRoom cuts off a follower with a room's backend and one of its clients. The majority loads a second copy for another client.
func splitRoom(r *rig) {
	r.serveWithoutQuorum()
	user, n := r.clientApartFromItsRoom()
	before := r.clientSummaries()[user]
	for _, name := range backendNames {
		if name == before.backend {
			r.attachAt(name, n)
		} else {
			r.attachAt(name, r.nodes.Running(n)...)
		}
	}
	waitFenced := r.expectEvent("fenced")
	heal := r.isolate(n, before.backend)
	r.waitMoved(before.backend)
	waitFenced() // the older copy was still handling messages
	r.keepFault(25 * time.Second)
	heal()
	r.waitRecovered()
	if after := r.clientSummaries()[user]; after.epoch <= before.epoch || after.gaps == before.gaps {
		r.t.Errorf("%s did not reach the newer copy with a gap: %+v", user, after)
	}
}

// clientApartFromItsRoom returns a client at a follower, whose room also has a client at another node.
func (r *rig) clientApartFromItsRoom() (user string, at *harness.Node) {
	harness.WaitFor(r.t, "a room with clients at two nodes", func() bool {
		leader := r.nodes.WaitLeader()
		for name, c := range r.clientSummaries() {
			apart := func(other clientSummary) bool { return other.room == c.room && other.node != c.node }
			if c.node != "" && c.node != leader.Name && r.anyClient(apart) {
				user, at = name, r.nodes.NodeByName(c.node)
				return true
			}
		}
		heal := r.resetClients(r.busiestClientNode())
		r.waitAnswers()
		heal()
		r.endPreparation()
		return false
	})
	return user, at
}
