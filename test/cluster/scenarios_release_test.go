//go:build e2e

package cluster

import (
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/trunkline-edge/trunkline/test/harness"
)

// release has the binaries of the last release.
type release struct {
	node   string
	roles  string // its test binary of this package, which runs storedBackend and steadyClients on its Go SDK
	script string // its JavaScript roles, if the scenario uses them
}

// addLastRelease lets that release form the cluster, so that the feature level admits both versions.
func addLastRelease(r *rig) {
	node, _ := buildRelease(r.t)
	source := filepath.Dir(node)
	build := exec.Command("go", "test", "-c", "-trimpath", "-tags", "e2e", "-o", "roles", "./test/cluster")
	build.Dir = source
	if out, err := build.CombinedOutput(); err != nil {
		r.t.Fatalf("%s: %v\n%s", build, err, out)
	}
	r.released = release{node: node, roles: filepath.Join(source, "roles")}
	r.nodes[0].Binary = node
}

// mixReleases injects the random faults in a cluster that has one or two nodes of the last release.
func mixReleases(r *rig) {
	if r.run%4 == 3 {
		n := r.nodes[1]
		r.affectAll()
		r.affectNode(n, atVictim)
		n.Stop()
		n.Binary = map[bool]string{true: r.released.node}[n.Binary == ""]
		n.Launch()
		r.waitRecovered()
	}
	r.injectFaults(r.randomFaults())
	harness.WaitFor(r.t, "two versions in the cluster", func() bool {
		members := r.nodes[2].Members()
		return members["n1"].Version != members["n3"].Version
	})
}

// startAsLastRelease takes all nodes, all clients and two of the backends from that release.
func startAsLastRelease(r *rig) {
	addLastRelease(r)
	r.released.script = filepath.Join(filepath.Dir(r.released.node), "test/cluster", rolesScript)
	for _, n := range r.nodes {
		n.Binary = r.released.node
	}
}

// upgradeNode restarts one node with the current code. The first one leads, and comes last.
func upgradeNode(r *rig) {
	if upgraded := slices.DeleteFunc(slices.Clone(r.nodes), isReleased); len(upgraded) > 0 && len(upgraded) < len(r.nodes) {
		r.useMixedLink(upgraded[0])
	}
	n := r.nodes[len(r.nodes)-1-r.run%len(r.nodes)]
	r.affectAll()
	r.affectNode(n, atVictim)
	n.Stop()
	n.Binary = ""
	n.Launch()
	r.waitRecovered()
	r.waitEffect("the version of "+n.Name+" changes", func() bool {
		members := n.Members()
		return r.nodes.All(func(other *harness.Node) bool {
			return (members[other.Name].Version != members[n.Name].Version) == isReleased(other)
		})
	})
}

func isReleased(n *harness.Node) bool { return n.Binary != "" }

// useMixedLink gives a backend to the upgraded node, and waits until messages have crossed a link between the two releases.
func (r *rig) useMixedLink(upgraded *harness.Node) {
	r.attachAt(r.busiest(func(_ *checker, c *clientSummary) string {
		if at := r.nodes.NodeByName(c.node); at != nil && isReleased(at) {
			return c.backend
		}
		return ""
	}), upgraded)
	harness.WaitFor(r.t, "a client and its backend at nodes of different releases", func() bool {
		return r.anyClient(func(c clientSummary) bool {
			at, owner := r.nodes.NodeByName(c.node), r.ownerOf(c.backend)
			return at != nil && owner != nil && isReleased(at) != isReleased(owner)
		})
	})
	r.endPreparation()
}
