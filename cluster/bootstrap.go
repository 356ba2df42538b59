package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/trunkline-edge/trunkline/placement"
)

// bootstrapStatus names the node that is expected to form a new cluster, and says what this node is still waiting for. See
// Config.BootstrapExpect.
type bootstrapStatus struct {
	founder    string // the node that is expected to form the cluster, if known
	waitingFor string // why the cluster cannot form yet, for display to operators
}

// bootstrap forms a new cluster and starts its replica if the join responses show that this node is the founder. Otherwise it publishes
// what the node is waiting for. It never forms one without BootstrapExpect, with an invite, or once a peer has reported a cluster.
//
// The founder is the node with the smallest ID. Every join address must have responded, because an unreachable node may have the
// cluster's data. All responders must also agree on the founder, because their join addresses may differ.
func (j *joiner) bootstrap(ctx context.Context, results []joinResult) error {
	n := j.node
	if n.cfg.BootstrapExpect == 0 || n.cfg.Invite != nil || j.seenCluster {
		return nil
	}

	for _, r := range results {
		if !r.failed() && r.resp.Cluster.exists() {
			j.seenCluster = true
			// This peer has a cluster already, so form none. Keep reporting the peer as the founder, so that it can form the cluster again
			// if it loses its disk before this node joins.
			n.admitter.bootstrap.Store(&bootstrapStatus{founder: r.resp.Node})
			return nil
		}
	}

	status := chooseFounder(&n.cfg, results)
	n.admitter.bootstrap.Store(&status)
	if status.waitingFor != "" {
		return nil
	}

	n.log.Info("all initial nodes have responded; this node forms the cluster", "cluster", n.keys.Name())
	if err := n.createCluster(); err != nil {
		return err
	}
	return j.startReplicaOnce(ctx)
}

// chooseFounder decides from the join responses which node forms the cluster: the one with the smallest ID. The result's waitingFor says
// what this node must still wait for: failed, misconfigured or missing nodes, another founder, or the others' agreement. It is empty if
// this node is the founder and may proceed.
func chooseFounder(cfg *Config, results []joinResult) bootstrapStatus {
	names := []string{cfg.NodeID}
	var problems, disagree []string
	for _, r := range results {
		switch {
		case r.failed() || codeOf(r.err) == codeOtherCluster:
			problems = append(problems, r.describeError())
		case r.resp.Node == cfg.NodeID && !r.resp.Self:
			problems = append(problems, fmt.Sprintf("the node at %s is also called %s: give each node its own --node-id", r.addr, cfg.NodeID))
		case r.resp.BootstrapExpect != cfg.BootstrapExpect:
			problems = append(problems, fmt.Sprintf("node %s was started with --bootstrap-expect %d, this one with %d",
				r.resp.Node, r.resp.BootstrapExpect, cfg.BootstrapExpect))
		case !slices.Contains(names, r.resp.Node):
			names = append(names, r.resp.Node)
			if r.resp.Founder != cfg.NodeID {
				disagree = append(disagree, r.resp.Node)
			}
		}
	}

	slices.Sort(names)
	switch missing, founder := cfg.BootstrapExpect-len(names), names[0]; {
	case len(problems) > 0:
		return bootstrapStatus{waitingFor: strings.Join(problems, "; ")}
	case missing > 0:
		return bootstrapStatus{waitingFor: fmt.Sprintf("%d more of %d first nodes: --join reaches only %s",
			missing, cfg.BootstrapExpect, strings.Join(names, ", "))}
	case founder != cfg.NodeID:
		return bootstrapStatus{founder, "node " + founder + " to form it"}
	case len(disagree) > 0:
		return bootstrapStatus{founder, strings.Join(disagree, ", ") + " to agree that this node forms it"}
	}
	return bootstrapStatus{founder: cfg.NodeID}
}

// createCluster writes a new cluster's name, random ID, generation and profile to the state file, with this node as its only voter, and
// marks it as forming. formTable then commits the first entry.
func (n *Node) createCluster() error {
	id := randomID()
	return n.state.update(func(s *nodeState) {
		s.Cluster = clusterInfo{Name: n.keys.Name(), ID: id, Incarnation: id, Generation: generationAt(n.cfg.Now()), Profile: n.cfg.Profile}
		s.Server = serverID(s.Node, 1)
		s.Forming = true
		s.OnlyVoter = true
	})
}

// generationAt returns the generation of a cluster formed at now: the number of minutes since the start of 2025, kept between 1 and
// 2^24-1. A cluster that replaces a lost cluster therefore starts with higher epochs.
func generationAt(now time.Time) uint32 {
	minutes := now.Sub(time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)) / time.Minute
	return uint32(min(max(minutes, 1), 1<<24-1))
}

// formTable waits until this node leads, and commits the first entry of a new cluster, with its identity, a random MAC key and its feature
// level, unless an interrupted run has already done so. It then clears the Forming flag in the state file.
func (n *Node) formTable(ctx context.Context) error {
	if err := n.replica.Load().WaitForLeadership(ctx); err != nil {
		return err
	}

	if c := n.state.get().Cluster; n.table.Generation() == 0 {
		form := &placement.Form{Generation: c.Generation, Incarnation: c.Incarnation, Name: c.Name, Profile: c.Profile, Region: n.cfg.Region}
		_, _ = rand.Read(form.MACKey[:]) // crypto/rand never fails
		if _, err := n.submit(ctx, newProposal(form, &placement.RaiseLevel{Level: n.cfg.Level})); err != nil {
			return err
		}
		if n.table.Incarnation() != c.Incarnation {
			return errors.New("the table belongs to another cluster; check --data-dir, or use an empty data directory to form a new cluster")
		}
	}

	return n.state.update(func(s *nodeState) { s.Forming = false })
}
