package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/placement"
)

// Run makes this node a member, if it is none, and keeps it one until ctx is done. It returns early with an error when
// the replica can no longer be trusted, and with ErrLeaseOver when the cluster goes on without this node: what was
// promised until then is kept, nothing more is promised.
func (n *Node) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return n.port.Run(ctx) })
	g.Go(func() error { return n.client.Run(ctx) })
	g.Go(func() error { return n.live(ctx, g) })
	err := g.Wait()
	if r := n.replica.Load(); r != nil {
		err = errors.Join(err, r.Close()) // of one that never came to run
	}
	n.gossip.Load().Close()
	n.end()
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}

// live leads this node from its start to its lease, and starts what has to run on the way.
func (n *Node) live(ctx context.Context, g *errgroup.Group) error {
	opened := n.place().Profile // Open has used it for gossip
	if err := n.certify(ctx); err != nil {
		return err
	}
	if err := n.checkCopy(ctx); err != nil {
		return err
	}
	if err := n.checkOld(ctx); err != nil {
		return err
	}
	if n.replica.Load() == nil {
		enter := n.enterAnew
		if n.place().Forming {
			enter = func(context.Context) error { return n.openReplica() }
		}
		if err := enter(ctx); err != nil {
			return err
		}
	}
	if err := n.startGossip(ctx, g, opened); err != nil {
		return err
	}
	for _, part := range []func(context.Context) error{n.runReplica, n.leader.run, n.watch, n.keepCertificate, n.meet} {
		g.Go(func() error { return n.unlessGoing(part(ctx)) })
	}
	if len(n.cfg.Join) > 0 {
		g.Go(func() error { return n.unlessGoing(n.old(n.checkJoin(ctx))) })
	}
	if n.place().Forming {
		if err := n.form(ctx); err != nil {
			return fmt.Errorf("form the cluster: %w", err)
		}
	}
	id, err := n.begin(ctx)
	if err != nil {
		return err
	}
	// Raft turns to a replica that was away after up to ten seconds: longer than a lease lasts that nobody renews.
	g.Go(func() error { return n.unlessGoing(n.renew(ctx, id)) })
	if err := n.arrive(ctx, id); err != nil {
		return err
	}
	return n.unlessGoing(n.doubt(ctx))
}

// runReplica runs the replica. If that is an old copy, this node enters the cluster as a new replica when it starts again.
func (n *Node) runReplica(ctx context.Context) error {
	return n.old(n.replica.Load().Run(ctx))
}

// startGossip runs gossip in the times of the cluster's profile and with its keys, which a node that joins has just learned.
func (n *Node) startGossip(ctx context.Context, g *errgroup.Group, opened uint8) error {
	if n.place().Profile != opened || n.cfg.Invite != nil {
		bound := n.gossip.Load().Addr().String()
		n.gossip.Load().Close()
		if err := n.openGossip(bound); err != nil {
			return err
		}
	}
	if err := n.gossip.Load().UpdateMeta(n.meta()); err != nil {
		return err
	}
	g.Go(func() error { return n.gossip.Load().Run(ctx) })
	return nil
}

// form makes the table of a new cluster.
func (n *Node) form(ctx context.Context) error {
	if err := n.replica.Load().Lead(ctx); err != nil {
		return err
	}
	if n.table.Generation() == 0 {
		m := n.place()
		f := &placement.Form{
			Generation: m.Generation, Incarnation: m.Incarnation, MACKey: randomKey(),
			Name: m.Cluster, Profile: m.Profile, Region: n.cfg.Region,
		}
		if _, err := n.submit(ctx, newProposal(f, &placement.RaiseLevel{Level: n.cfg.Level})); err != nil {
			return err
		}
		if n.table.Incarnation() != m.Incarnation {
			return errors.New("its table is that of another cluster")
		}
	}
	return n.setPlace(func(m *member) { m.Forming = false })
}

// begin has the cluster confirm this node's place, and opens its lease.
func (n *Node) begin(ctx context.Context) (leaseID, error) {
	if err := n.confirm(ctx); err != nil {
		return 0, err
	}
	return n.openLease(ctx)
}

// arrive waits until this node's table has the lease and the node holds it: then the node is a member.
func (n *Node) arrive(ctx context.Context, id leaseID) error {
	for {
		changed := n.table.Changed()
		if s, ok := n.table.Lease(id); ok {
			n.lease.Store(&s)
			break
		}
		if n.table.Index() > uint64(id) {
			return ErrLeaseOver
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if _, err := n.holder.waitForRenewal(ctx, time.Time{}); err != nil {
		return err
	}
	if err := n.setPlace(func(m *member) {
		m.Settled, m.Recovered = true, false
		n.notePeers(m)
	}); err != nil {
		return err
	}
	if n.dir != nil {
		if err := consensus.DropAside(n.dir.path); err != nil {
			return err
		}
	}
	if err := n.gossip.Load().UpdateMeta(n.meta()); err != nil {
		return err
	}
	s := n.Lease()
	n.log.Info("this node is a member of the cluster", "cluster", n.place().Cluster,
		"lease", uint64(s.ID), "number", s.Number, "boot", s.Boot, "server", n.place().Server)
	close(n.joined)
	return nil
}

// openLease opens a lease, however long it takes. One that was opened by a try whose answer was lost is never renewed,
// so it ends by itself.
func (n *Node) openLease(ctx context.Context) (id leaseID, err error) {
	cmd := &placement.OpenLease{
		NodeID: n.cfg.NodeID, Region: n.cfg.Region, NodeAddr: n.nodeAddr, GossipAddr: n.GossipAddr(),
		Key: n.identity.KeyHash(), Level: n.cfg.Level,
	}
	lines := n.every(lineEvery)
	for ctx.Err() == nil {
		var out response
		if out, err = n.send(ctx, newProposal(cmd)); err == nil {
			switch r := out.Results[0]; r.Outcome {
			case placement.Done:
				return r.Node, nil
			case placement.Again:
				continue
			case placement.Denied:
				return 0, n.denied(n.cfg.NodeID)
			case placement.Full: // leases of earlier lives may be open, and only a leader that stays can end them
				err = placement.ErrFull
				_ = sleep(ctx, time.Second)
			default:
				return 0, fmt.Errorf("open a node lease: outcome %d", r.Outcome)
			}
		}
		if ctx.Err() == nil && lines.due() {
			n.log.Warn("this node has no lease yet; retrying", "err", err)
		}
		if errors.Is(err, placement.ErrStopped) || errors.Is(err, errRejected) {
			return 0, err
		}
	}
	return 0, ctx.Err()
}

// Why a node gets neither certificate nor lease.
var (
	// ErrRevoked: an operator has shut the node out.
	ErrRevoked = errors.New("was revoked and is out of its cluster for good: keep it stopped, and see docs/operations/security.md")
	// ErrBound: another node has the name.
	ErrBound = errors.New("is the name of another node that is live: give this one another --node-id; " +
		"if the other node has just died, its name is free within seconds")
)

// denied says which of the two it is, as far as the own table knows.
func (n *Node) denied(node string) error {
	if info, _ := n.table.NodeInfo(node); info.Revoked {
		return named(node, ErrRevoked)
	}
	return named(node, ErrBound)
}

func named(node string, why error) error { return fmt.Errorf("node %q %w", node, why) }

// meta is what gossip tells of this node.
func (n *Node) meta() gossip.Meta {
	s := n.Lease()
	m := gossip.Meta{
		Incarnation: n.place().Incarnation, Number: s.Number, Lease: s.ID, Role: n.role(),
		Region: n.cfg.Region, NodeAddr: n.nodeAddr, Version: n.cfg.Version, Draining: n.stopping(),
		DNS: n.cfg.DNS, IPv4: n.cfg.IPv4, IPv6: n.cfg.IPv6,
	}
	m.Version = m.Version[:min(len(m.Version), 32)]
	if m.Validate() != nil { // long names: whoever needs them finds them in the table
		m.Region, m.Version = "", ""
	}
	return m
}

func (n *Node) role() gossip.Role {
	id := n.place().Server
	r := n.replica.Load()
	if r == nil || id == "" {
		return gossip.Joining
	}
	for _, s := range r.Servers() {
		switch {
		case s.ID != id:
		case s.Voter:
			return gossip.Voter
		default:
			return gossip.NonVoter
		}
	}
	return gossip.Joining
}

// pace says when a line is due that must not come too often.
type pace struct {
	now func() time.Time
	gap time.Duration

	mu   sync.Mutex
	next time.Time
}

// lineEvery is the time between two lines about what goes on failing.
const lineEvery = 10 * time.Second

func (n *Node) every(gap time.Duration) *pace { return &pace{now: n.cfg.Now, gap: gap} }

func (p *pace) due() bool {
	now := p.now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Before(p.next) {
		return false
	}
	p.next = now.Add(p.gap)
	return true
}

func randomKey() (key [32]byte) {
	_, _ = rand.Read(key[:]) // crypto/rand never fails
	return key
}
