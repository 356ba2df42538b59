package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

const (
	// maxVotersWait limits how long a new node is not ready, because the missing voter may never return.
	maxVotersWait      = time.Minute
	votersPollInterval = 200 * time.Millisecond
	// minFaultTolerant is the smallest number of voters that keeps a quorum after losing one.
	minFaultTolerant = 3
)

// ErrAwaitingVoters means that the node is new, and its cluster is not yet prepared to lose another node.
var ErrAwaitingVoters = errors.New("this node is new, and waits until the cluster can lose a voter; " +
	"if that takes more than a few seconds, check 'trunkline members'")

// CheckVoters returns ErrAwaitingVoters after a node has joined with a new replica, until it is safe to stop another node. Instance
// groups do that as soon as a replacement is ready. Once the check has passed, it never fails again.
func (n *Node) CheckVoters() error {
	if n.awaitsVoters.Load() {
		return ErrAwaitingVoters
	}
	return nil
}

// awaitVoters makes CheckVoters pass once the voters have settled, or after maxVotersWait.
func (n *Node) awaitVoters(ctx context.Context) {
	limited, cancel := context.WithTimeout(ctx, maxVotersWait)
	defer cancel()

	for n.expectsFaultTolerance() && !n.votersHaveSettled(limited) {
		if chans.Sleep(limited, votersPollInterval) {
			continue
		}
		if ctx.Err() != nil {
			return
		}
		n.log.Warn("this node is ready although voters are still missing; check 'trunkline status' before you stop another node")
		break
	}
	_ = n.state.update(func(s *nodeState) { s.AwaitsVoters = false }) // after a failure, the next start only repeats the wait
	n.awaitsVoters.Store(false)
}

// expectsFaultTolerance reports whether the cluster has enough nodes to survive the loss of one. The first nodes of a new cluster also
// count those that have yet to join.
func (n *Node) expectsFaultTolerance() bool {
	nodes := len(n.peers.Leases())
	if lease := n.Lease(); lease.Boot == 1 && int(lease.Number) <= n.cfg.BootstrapExpect {
		nodes = max(nodes, n.cfg.BootstrapExpect)
	}
	return min(nodes, n.cfg.MaxVoters) >= minFaultTolerant
}

// votersHaveSettled reports whether the cluster can lose any voter, and has no vacancy that this node could fill. It asks the voters
// directly, because the leader counts a voter as live for several seconds after it has died.
func (n *Node) votersHaveSettled(ctx context.Context) bool {
	voters := n.voters()
	if len(voters) < minFaultTolerant {
		return false
	}

	available := n.countAvailable(ctx, voters)
	quorum := len(voters)/2 + 1
	if available <= quorum || !slices.Equal(voters, n.voters()) {
		return false
	}
	if n.role() == "voter" {
		return true
	}
	return available == len(voters) && len(voters)%2 == 1
}

func (n *Node) voters() []consensus.Server {
	return slices.DeleteFunc(n.replica.Load().Servers(), func(s consensus.Server) bool { return !s.Voter })
}

// countAvailable counts the voters that respond, are not stopping, and reach this node's log position within statusTimeout. A voter that
// lacks the entry of a promotion would not vote for the promoted node.
func (n *Node) countAvailable(ctx context.Context, voters []consensus.Server) int {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	index := n.replica.Load().LastIndex()

	var available atomic.Int64
	var calls sync.WaitGroup
	for _, voter := range voters {
		calls.Go(func() {
			if voter.ID == n.state.get().Server || n.isAvailable(ctx, voter.ID, index) {
				available.Add(1)
			}
		})
	}
	calls.Wait()
	return int(available.Load())
}

func (n *Node) isAvailable(ctx context.Context, server string, index uint64) bool {
	node := nodeOf(server)
	for {
		st, err := methodStatus.Call(ctx, n.roster.client, n.roster.addrOf(node), node, struct{}{})
		if err != nil || st.Server != server || st.Stopping {
			return false
		}
		if st.LastIndex >= index {
			return true
		}
		if !chans.Sleep(ctx, votersPollInterval) {
			return false
		}
	}
}
