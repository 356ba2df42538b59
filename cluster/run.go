package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/placement"
)

// Run joins the cluster, keeps the node a member until ctx is done, and then closes the node. If it returns ErrLeaseOver, the caller should
// open and run a new Node. Any other error requires operator intervention.
func (n *Node) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	spawn := func(task func(context.Context) error) {
		g.Go(func() error { return n.ignoreWhileLeaving(task(ctx)) })
	}
	spawn(n.port.Run)
	spawn(n.roster.client.Run)
	spawn(newJoiner(n, spawn).run)

	err := n.prepareNextRun(g.Wait())
	mayReopen := err == nil || errors.Is(err, ErrLeaseOver)
	if mayReopen && n.replicaStuck.Load() { // a new Node would share its files with the blocked replica
		err = fmt.Errorf("stop the replica: %w; check the disk, and restart the node", ErrStuck)
	}
	return errors.Join(err, n.Close())
}

// startReplica opens and starts the Raft replica, and starts gossip, the Leader and watchMembership. If this node is forming a cluster, it
// then initializes the table with formTable. It returns ErrLeaseOver, to restart the node, if the Raft files were damaged.
func (n *Node) startReplica(ctx context.Context, spawn func(func(context.Context) error)) error {
	if err := n.openReplica(); err != nil {
		return err
	}
	if n.replica.Load() == nil { // the Raft files were damaged and moved aside; restart to get a new replica
		return ErrLeaseOver
	}

	// Reopen gossip on the same address if joining has changed the node's profile, or the node started with an invite and may have new keys.
	if g := n.gossip.Load(); n.state.get().Cluster.Profile != n.gossipProfile || n.cfg.Invite != nil {
		g.Close()
		if err := n.openGossip(g.Addr().String()); err != nil {
			return err
		}
	}
	if err := n.gossip.Load().UpdateMeta(n.gossipMeta()); err != nil {
		return err
	}

	n.port.Reauthorize()
	spawn(n.gossip.Load().Run)
	spawn(func(ctx context.Context) error {
		err := n.replica.Load().Run(ctx)
		n.replicaStuck.Store(errors.Is(err, consensus.ErrStuck))
		return err
	})
	spawn(n.leader.run)
	spawn(n.watchMembership)

	if n.state.get().Forming {
		return wrapf(n.formTable(ctx), "form the cluster")
	}
	return nil
}

// becomeMember waits until the local table has the lease and the first renewal is granted. It then saves the membership in the state file,
// deletes any Raft files that were set aside, updates gossip, checks the connected peers again, and unblocks the callers of WaitJoined. With
// a new replica, it then awaits the voters. It returns ErrLeaseOver if the table shows that the lease has already ended.
func (n *Node) becomeMember(ctx context.Context, grant *joinResponse) error {
	id := grant.Lease
	if err := n.table.WaitIndex(ctx, uint64(id)); err != nil {
		return err
	}
	if err := n.checkClusterVersion(ctx, grant); err != nil {
		return err
	}

	lease, open := n.table.Lease(id)
	if !open {
		return ErrLeaseOver
	}

	n.holder.lease.Store(&lease)
	if _, err := n.holder.waitForRenewal(ctx, time.Time{}); err != nil {
		return err
	}

	before := n.state.get()
	isNew := !before.Joined || before.AwaitsVoters
	awaitsVoters := isNew && n.expectsFaultTolerance()
	err := n.state.update(func(s *nodeState) {
		s.Joined = true
		s.AwaitsVoters = awaitsVoters
		s.Recovered = false
		s.Stopped = min(s.Stopped, id-1) // a recovery may have lowered the IDs of leases
		n.syncStateFromTable(s)
	})
	if err == nil && n.cfg.DataDir != "" {
		err = consensus.DropAside(n.dir.path(raftDir))
	}
	if err = cmp.Or(err, n.gossip.Load().UpdateMeta(n.gossipMeta())); err != nil {
		return err
	}

	n.port.Reauthorize() // a node with a lease checks its peers' keys more strictly
	n.log.Info("this node is a member of the cluster", "cluster", n.keys.Name(),
		"lease", uint64(id), "number", lease.Number, "boot", lease.Boot, "server", n.state.get().Server)
	n.awaitsVoters.Store(awaitsVoters)
	close(n.joined)
	if awaitsVoters {
		n.awaitVoters(ctx)
	}
	return nil
}

// watchMembership acts once a second, and whenever the table's nodes change. It closes the connections of peers that are no longer
// authorized, saves the peers and whether this node is the only voter in the state file, and publishes this node's changed metadata by
// gossip. It runs until ctx is done, or returns an error once the node's lease has ended or the node is revoked.
func (n *Node) watchMembership(ctx context.Context) error {
	var (
		seen      uint64
		published gossip.Meta
		onlyVoter = n.state.get().OnlyVoter
		tick      = time.Tick(time.Second) // Raft roles and secrets change outside the table, so they need polling
		due       = true
	)

	for ctx.Err() == nil {
		changed := n.table.Changed()
		index := n.table.Index()
		changes, complete := n.table.Changes(seen, nil)
		var err error
		if due || !complete || slices.ContainsFunc(changes, func(c placement.Change) bool { return c.Kind == placement.NodesChanged }) {
			if err := n.checkLease(); err != nil {
				return err
			}
			n.port.Reauthorize()
			err = n.state.update(n.syncStateFromTable)
		}

		if only := n.replica.Load().IsOnlyVoter(); err == nil && only != onlyVoter && n.LeaseID() != 0 {
			n.stale.disarm() // other nodes may lead from now on, so stop checking whether this node has started with an outdated log
			if err = n.state.update(func(s *nodeState) { s.OnlyVoter, s.OnlyVoterTerm = only, n.replica.Load().Term() }); err == nil {
				onlyVoter = only
			}
		}
		if err != nil {
			n.limitedLog.Error("writing the state file failed; retrying", "err", err)
		}

		if meta := n.gossipMeta(); meta != published && n.gossip.Load().UpdateMeta(meta) == nil {
			published = meta
		}

		seen = index
		due = false
		select {
		case <-changed:
			chans.Sleep(ctx, 20*time.Millisecond) // handle a burst of entries in one pass
		case <-tick:
			due = true
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// syncStateFromTable copies the peers' addresses from the table into s. Once this node has a lease, it also copies their keys and the
// cluster's incarnation, generation and profile, and removes the peers that have neither a lease nor a replica.
func (n *Node) syncStateFromTable(s *nodeState) {
	admitting := n.admitter.admitting.Load() // read before the leases, so that a node admitted in between is not missed
	current := n.LeaseID() != 0
	members := map[string]bool{}
	for _, lease := range n.table.Leases() {
		s.setPeerAddr(lease.Node, lease.NodeAddr, uint64(lease.ID))
		members[lease.Node] = true
	}
	if !current { // the table is still replaying old entries
		return
	}

	for _, server := range n.replica.Load().Servers() {
		members[nodeOf(server.ID)] = true
	}
	for node, p := range s.Peers {
		switch {
		case members[node]:
			info, _ := n.table.NodeInfo(node)
			p.Key = info.Key[:]
			s.Peers[node] = p
		case node == admitting: // Raft needs the address as soon as the replica is added
			p.Key = nil
			s.Peers[node] = p
		default:
			delete(s.Peers, node)
		}
	}

	s.Cluster.Incarnation = n.table.Incarnation()
	s.Cluster.Generation = n.table.Generation()
	s.Cluster.Profile = n.table.Cluster().ChosenProfile()
}

func (n *Node) gossipMeta() gossip.Meta {
	m := gossip.Meta{
		Incarnation: n.state.get().Cluster.Incarnation, Lease: n.Lease().ID,
		NodeAddr: n.roster.addr, Version: n.cfg.Version, Draining: n.isStopping(),
		DNS: n.cfg.DNS, IPv4: n.cfg.IPv4, IPv6: n.cfg.IPv6, Listeners: n.cfg.Listeners,
		WrongClock: n.Clock().Wrong, Stopped: n.state.get().Stopped,
	}
	m.Version = m.Version[:min(len(m.Version), 32)]
	if m.Validate() != nil { // omit a version string that gossip would reject
		m.Version = ""
	}
	return m
}

// gossipSeeds returns the gossip addresses of the other nodes that have a lease in the table. Until the node is admitted, the addresses
// from join responses come first, because every address in the table is stale if all nodes have moved.
func (n *Node) gossipSeeds() (addrs []string) {
	if seeds := n.joinSeeds.Load(); seeds != nil {
		addrs = slices.Clone(*seeds)
	}
	for _, lease := range n.table.Leases() {
		if lease.Node != n.cfg.NodeID && lease.GossipAddr != "" {
			addrs = append(addrs, lease.GossipAddr)
		}
	}
	return addrs
}
