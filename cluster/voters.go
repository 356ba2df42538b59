package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
)

const (
	// steadyTime is how long a replica must have been heard of without a gap before it gets a vote.
	steadyTime = 3 * time.Second
	// leavingSilent is how long the leader must not have heard of a voter for it not to count while another one goes. So long a silence is
	// also a gap for steadyTime.
	leavingSilent = 2 * time.Second
	// hearPause is the time between two looks at which voters have answered.
	hearPause = 50 * time.Millisecond
	// nearEnd is by how many entries its table may be behind then.
	nearEnd = 1000
)

// silentTime is how long the leader must not have heard of a voter before another takes its place.
func (n *Node) silentTime() time.Duration { return n.times().Dead }

// electorate is what a leader remembers of the replicas between two looks.
type electorate struct {
	steady map[string]time.Time // since when it has been heard of, by server id
}

// seeToVoters promotes and demotes what package consensus plans, and removes the replicas of nodes that were revoked.
func (n *Node) seeToVoters(ctx context.Context) error {
	if err := n.removeRevoked(ctx); err != nil {
		return err
	}
	return n.plan(ctx, "")
}

func (n *Node) removeRevoked(ctx context.Context) error {
	for _, info := range n.table.NodeInfos() {
		if info.Revoked && info.Node != n.cfg.NodeID {
			if err := n.removeServers(ctx, info.Node); err != nil {
				return err
			}
		}
	}
	return nil
}

// plan takes the steps to the voters there should be, given that a node is leaving ("" = none).
func (n *Node) plan(ctx context.Context, leaving string) error {
	done, err := n.admitting.await(ctx)
	if err != nil {
		return err
	}
	defer done()
	r := n.replica.Load()
	for _, step := range consensus.PlanVoters(n.peers(leaving), n.place().Server, n.table.Cluster().Region, n.cfg.MaxVoters) {
		if !step.Promote {
			if err := r.Demote(ctx, step.ID); err != nil {
				return err
			}
			n.log.Info("a voter is a non-voter now", "server", step.ID)
			continue
		}
		if err := n.handAuthority(ctx, step.ID); err != nil {
			return fmt.Errorf("promote %s: %w", step.ID, err)
		}
		// First, since a restart in between would take what the others agree on for newer data, and give up a vote that they need.
		if err := n.setPlace(func(m *member) { m.Only = false }); err != nil {
			return err
		}
		if err := r.Promote(ctx, step.ID); err != nil {
			return err
		}
		n.log.Info("a non-voter is a voter now", "server", step.ID)
	}
	return nil
}

// hearVoters waits until each voter has answered this leader, or has been silent for leavingSilent. Then the leader knows which votes
// it can count on. It may just have been elected, and a voter may just have died.
func (n *Node) hearVoters(ctx context.Context) error {
	r, began := n.replica.Load(), n.cfg.Now()
	unsure := func(s consensus.Server) bool {
		return s.Voter && s.ID != n.place().Server && !r.Answered(s.ID, began) && n.cfg.Now().Sub(r.Contact(s.ID)) < leavingSilent
	}
	for slices.ContainsFunc(r.Servers(), unsure) {
		if err := sleep(ctx, hearPause); err != nil {
			return err
		}
	}
	return nil
}

// peers is what the plan is made from: contact times of raft, and how far tables are.
func (n *Node) peers(leaving string) []consensus.Peer {
	r := n.replica.Load()
	now, silent := n.cfg.Now(), n.silentTime()
	if leaving != "" { // whose vote is counted on from then on should be there now
		silent = min(silent, leavingSilent)
	}
	leases := map[string]placement.Lease{}
	for _, s := range n.table.Leases() {
		leases[s.Node] = s
	}
	steady := map[string]time.Time{}
	var out []consensus.Peer
	for _, s := range r.Servers() {
		node := nodeOf(s.ID)
		lease, open := leases[node]
		info, _ := n.table.NodeInfo(node) // it has the region also while the node restarts
		p := consensus.Peer{
			ID: s.ID, Voter: s.Voter, Region: info.Region, Leaving: node == leaving,
			Live: s.ID == n.place().Server || now.Sub(r.Contact(s.ID)) < silent,
		}
		if since := n.electorate.steady[s.ID]; now.Sub(r.Contact(s.ID)) < leavingSilent {
			if since.IsZero() {
				since = now
			}
			steady[s.ID] = since
			lag := n.lag.of(lease.ID, r.LastIndex())
			p.CaughtUp = open && now.Sub(since) >= steadyTime && lag >= 0 && lag <= nearEnd
		}
		out = append(out, p)
	}
	n.electorate.steady = steady
	return out
}

// handAuthority gives a voter to be what it needs to sign certificates.
func (n *Node) handAuthority(ctx context.Context, server string) error {
	a := n.authority.Load()
	if a == nil {
		return errors.New("this node has nothing that signs certificates")
	}
	text, err := a.Encode()
	if err != nil {
		return err
	}
	limit, cancel := context.WithTimeout(ctx, enterTime)
	defer cancel()
	_, err = methodAuthority.Call(limit, n.client, n.addrOf(nodeOf(server)), nodeOf(server), text)
	return err
}

// takeAuthority keeps what signs certificates, given by a voter.
func (n *Node) takeAuthority(_ context.Context, from nodeport.Peer, body []byte) ([]byte, error) {
	if n.roles()[from.NodeID] != "voter" {
		return nil, coded(codeDenied, "node %s is no voter", from.NodeID)
	}
	a, err := trust.ParseAuthority(body)
	if err != nil {
		return nil, errBadCall
	}
	if string(a.Certificate()) != string(n.identity.Authority()) {
		return nil, coded(codeDenied, "it has not signed this node's certificate")
	}
	if n.cfg.DataDir != "" {
		if err := a.Save(n.authorityPath()); err != nil {
			return nil, err
		}
	}
	n.authority.Store(a)
	return nil, nil
}
