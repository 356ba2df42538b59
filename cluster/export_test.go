package cluster

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/placement"
)

// ProposeUnknown proposes a command that this version does not recognize.
func ProposeUnknown(ctx context.Context, n *Node) error {
	_, err := n.submit(ctx, &proposal{Kind: proposeCommands, Commands: []byte{200, 0, 0, 0}})
	return err
}

// LockServers blocks changes of the Raft configuration until unlock is called.
func LockServers(n *Node) (unlock func()) {
	_ = n.leader.serversLock.Acquire(context.Background(), 1)
	return func() { n.leader.serversLock.Release(1) }
}

func (n *Node) PutUnencrypted(ctx context.Context, name string, data []byte) error {
	return n.commitRecord(ctx, &placement.PutRecord{Name: name, Data: data})
}

// OpenLease opens another lease for a node, as a restart would.
func OpenLease(ctx context.Context, n *Node) (placement.Result, error) {
	s := n.Lease()
	return n.commit(ctx, &placement.OpenLease{NodeID: s.Node, NodeAddr: s.NodeAddr, GossipAddr: s.GossipAddr, Key: s.Key, Level: s.Level})
}

func Commit(ctx context.Context, n *Node, cmd placement.Command) error {
	_, err := n.commit(ctx, cmd)
	return err
}

func TransferLeadership(ctx context.Context, n *Node, server string) error {
	return n.replica.Load().TransferLeadership(ctx, server)
}

// Credentials returns a configuration with which a test can dial as n.
func Credentials(n *Node) nodeport.Config {
	return nodeport.Config{Identity: n.gate.identity, Keys: n.keys, Claims: n.gate.claims}
}

// Probe sends the join call to addr without requesting a lease.
func Probe(ctx context.Context, n *Node, addr string) error {
	return n.callJoin(ctx, addr, "", true).err
}

// RefreshedPeerAddr updates the state file from the table, and then returns the peer's stored address.
func RefreshedPeerAddr(n *Node, peer string) (string, error) {
	err := n.state.update(n.syncStateFromTable)
	return n.state.get().Peers[peer].Addr, err
}

// ForgetPeers removes the addresses and keys of all peers from the state file.
func ForgetPeers(n *Node) error {
	return n.state.update(func(s *nodeState) { clear(s.Peers) })
}

var ChooseRelays = chooseRelays

const MaxRelayedPerPeer = maxRelayedPerPeer

func PossibleLeaders(n *Node) []string { return n.roster.possibleLeaders() }

func (n *Node) SinceRenewal() time.Duration { return n.keeper.sinceRenewal() }
func (n *Node) TableStuck() bool            { return n.keeper.tableStuck() }

// Sample returns the leases that the node's first survey asks.
func Sample(n *Node) []placement.Lease {
	asked, _ := NewDropoutDetector(n).sample(n.table.Leases(), n.roster.roles())
	return asked
}
