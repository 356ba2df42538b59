package cluster

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

type leaseID = wire.LeaseID

const (
	// firstPause and longestPause are between tries to reach the cluster.
	firstPause, longestPause = 100 * time.Millisecond, 2 * time.Second
	// enterTime bounds one call that asks to be let in.
	enterTime = 10 * time.Second
)

// A node asks for its place with
//
//	u8 length | server id, empty to get a new one | u8 length | address of its node port | u16 highest feature level that it knows
//
// The answer is u8 status and, by status:
//
//	0, entered:      u8 length | server id | u8 length | the node that leads | u64 index of its table
//	1, elsewhere:    u8 length | the node that leads | u8 length | its address
//	2, no such server is part of the cluster
const (
	entered uint8 = iota
	elsewhere
	noServer
)

func entryBody(server, addr string, level uint16) []byte {
	return binary.BigEndian.AppendUint16(appendText(appendText(nil, server), addr), level)
}

// errRemoved: the cluster does not know this node's replica any more.
var errRemoved = errors.New("this node's replica was removed from the cluster")

// enterAnew gets this node a place: its replica becomes one that has the whole table and no vote.
func (n *Node) enterAnew(ctx context.Context) error {
	var server string
	checks := n.every(lineEvery)
	err := n.persist(ctx, "this node is not a member of the cluster yet", func(ctx context.Context, addr string) (err error) {
		server, err = n.askToEnter(ctx, addr, "")
		return n.checkCertificate(ctx, addr, err, checks)
	})
	if err == nil {
		err = n.setPlace(func(m *member) { m.Server = server })
	}
	if err == nil {
		err = n.openReplica()
	}
	return err
}

// confirm has the leader check this node's place, and note where it is reached now. Where the replica leads itself, or
// knows who does, nobody else need be found.
func (n *Node) confirm(ctx context.Context) error {
	checks, copied := n.every(lineEvery), copyCheck{node: n}
	return n.removed(n.persist(ctx, "the cluster has not confirmed this node's place yet", func(ctx context.Context, addr string) error {
		return copied.judge(n.confirmAt(ctx, addr, checks))
	}))
}

// confirmAt does it through the node at an address. checks says when to find out why a node is not let in.
func (n *Node) confirmAt(ctx context.Context, addr string, checks *pace) error {
	server := n.place().Server
	if n.leader.leading() {
		_, err := n.admit(ctx, n.cfg.NodeID, server, n.nodeAddr, n.cfg.Level)
		return err
	}
	if _, leader, ok := n.leaderAddr(); ok && leader != "" {
		addr = leader
	}
	limit, cancel := context.WithTimeout(ctx, renewTime) // the address may be that of a dead node, and others wait for their turn
	defer cancel()
	_, err := n.askToEnter(limit, addr, server)
	return n.checkCertificate(ctx, addr, err, checks)
}

// checkCertificate enrols this node again if err may be due to its certificate: that is of another incarnation, revoked or no
// longer accepted. It returns err, or the reason why the node can never enter.
func (n *Node) checkCertificate(ctx context.Context, addr string, err error, checks *pace) error {
	silent := errors.Is(err, context.DeadlineExceeded)
	if errors.Is(err, trust.ErrIncarnation) || errors.Is(err, rpc.ErrNotSent) && !silent && checks.due() {
		if cerr := n.enrolAt(ctx, addr); errors.As(cerr, new(final)) {
			return cerr
		}
	}
	return err
}

// removed makes the end of this life of a removed replica: the next one enters as a new one.
func (n *Node) removed(err error) error {
	if !errors.Is(err, errRemoved) {
		return err
	}
	n.log.Warn("this node's replica was removed from the cluster; it enters as a new one", "server", n.place().Server)
	if err := n.setPlace(func(m *member) { m.Server, m.Settled = "", false }); err != nil {
		return err
	}
	return fmt.Errorf("%w: %w", ErrLeaseOver, errRemoved)
}

// doubt finds out, when this node's lease was not renewed three times, whether the cluster has gone on without it: an entry
// that says so does not reach who was shut out, and his clients must not wait for the end of the lease.
func (n *Node) doubt(ctx context.Context) error {
	checks := n.every(lineEvery)
	for {
		if err := sleep(ctx, time.Second); err != nil {
			return err
		}
		times := n.times()
		if until, _ := n.LeaseUntil(); n.leaving.Load() || until.Sub(n.cfg.Now()) > times.Lease-3*times.Renew {
			continue
		}
		for _, addr := range n.addresses(ctx) {
			limit, cancel := context.WithTimeout(ctx, renewTime)
			err := n.confirmAt(limit, addr, checks)
			cancel()
			if end := (final{}); errors.As(err, &end) {
				return end.error
			}
			if errors.Is(err, errRemoved) && !n.leaving.Load() {
				return n.removed(err)
			}
		}
	}
}

// final errors end persist.
type final struct{ error }

func (f final) Unwrap() error { return f.error }

// persist tries something with each address at which the cluster may be reached, until it works.
func (n *Node) persist(ctx context.Context, what string, try func(ctx context.Context, addr string) error) error {
	lines, pause := n.every(lineEvery), firstPause
	for {
		var addrs, reasons []string
		if !n.leader.leading() {
			_ = n.untilNewLeader(ctx, func(ctx context.Context) error {
				addrs = n.addresses(ctx)
				return nil
			})
		}
		if n.leader.leading() {
			addrs = []string{n.nodeAddr}
		}
		for _, addr := range addrs {
			err := n.untilNewLeader(ctx, func(ctx context.Context) error { return try(ctx, addr) })
			if err == nil || errors.Is(err, errRemoved) {
				return err
			}
			var end final
			if errors.As(err, &end) {
				return end.error
			}
			reasons = append(reasons, reason(addr, err))
			if ctx.Err() != nil {
				return ctx.Err()
			}
		}
		if lines.due() && (len(reasons) > 0 || len(addrs) == 0) {
			n.log.Warn(cmp.Or(n.WaitingFor(), what)+"; retrying", "addresses", addrs, "err", strings.Join(reasons, "; "))
		}
		timer := time.NewTimer(pause)
		select {
		case <-n.leaderChanged():
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()
		if ctx.Err() != nil {
			return ctx.Err()
		}
		pause = min(2*pause, longestPause)
	}
}

// reason is why an address was of no use, in words for an operator who has named it.
func reason(addr string, err error) string {
	text := unreachable(err)
	if !strings.Contains(text, addr) {
		text = addr + ": " + text
	}
	if errors.Is(err, io.EOF) {
		text += " (is it a node port, " + defaultNodePort + " by default, and not that of gossip?)"
	}
	return text
}

// untilNewLeader runs a try for at most enterTime. It gives up when a leader has turned up: it is known then whom to ask, and who was asked may
// be one that never answers.
func (n *Node) untilNewLeader(ctx context.Context, try func(ctx context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, enterTime)
	var watching sync.WaitGroup
	watching.Go(func() {
		before, _ := n.Leader()
		for {
			changed := n.leaderChanged()
			if now, ok := n.Leader(); ok && now != before {
				cancel()
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
	})
	defer watching.Wait()
	defer cancel()
	return try(ctx)
}

// addresses are where the cluster may be reached: what an operator said, and what this node knows.
func (n *Node) addresses(ctx context.Context) []string {
	var out []string
	add := func(addr string) {
		if addr != "" && addr != n.nodeAddr && !slices.Contains(out, addr) {
			out = append(out, addr)
		}
	}
	for _, addr := range n.peerAddrs() {
		add(addr)
	}
	for _, p := range n.place().Peers {
		add(p.Addr)
	}
	if len(out) > 0 { // the names are of use only if all others have moved
		limit, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		ctx = limit
	}
	for _, addr := range n.resolveJoin(ctx) {
		add(addr)
	}
	return out
}

// resolveJoin returns all addresses that the hosts to join mean. It asks for all at the same time, since the name server may be off.
func (n *Node) resolveJoin(ctx context.Context) []string {
	found := make([][]string, len(n.cfg.Join))
	var all sync.WaitGroup
	for i, said := range n.cfg.Join {
		all.Go(func() { found[i] = n.resolve(ctx, said) })
	}
	all.Wait()
	return slices.Concat(found...)
}

// resolve returns all addresses that a host and port to join mean.
func (n *Node) resolve(ctx context.Context, said string) []string {
	host, port, err := net.SplitHostPort(said)
	if err != nil {
		host, port = said, defaultNodePort
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return []string{net.JoinHostPort(host, port)}
	}
	limit, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	found, err := net.DefaultResolver.LookupNetIP(limit, "ip", host) // LookupHost does not return when ctx is cancelled
	if err != nil {                                                  // the network may know the name
		return []string{net.JoinHostPort(host, port)}
	}
	out := make([]string, len(found))
	for i, addr := range found {
		out[i] = net.JoinHostPort(addr.Unmap().String(), port)
	}
	return out
}

// askToEnter asks the node at an address, and whoever it names as the leader.
func (n *Node) askToEnter(ctx context.Context, addr, server string) (string, error) {
	body := entryBody(server, n.nodeAddr, n.cfg.Level)
	node := ""
	for range 3 {
		b, err := methodEnter.Call(ctx, n.client, addr, node, body)
		if isCode(err, codeRevoked) {
			return "", final{named(n.cfg.NodeID, ErrRevoked)}
		}
		if isCode(err, codeDenied) {
			return "", final{fmt.Errorf("enter the cluster: %w", err)}
		}
		if err != nil {
			return "", err
		}
		f := fields{b: b}
		switch status := f.u8(); {
		case status == entered:
			id, leader, index := f.text(), f.text(), f.u64()
			if f.bad {
				return "", errBadCall
			}
			return id, n.setPlace(func(m *member) { m.notePeer(leader, addr, index) })
		case status == noServer:
			return "", errRemoved
		case status == elsewhere && len(f.b) > 2:
			node, addr = f.text(), f.text()
		default:
			return "", fmt.Errorf("the node at %s knows no leader", addr)
		}
		if f.bad {
			return "", errBadCall
		}
	}
	return "", errors.New("the leader was not found")
}

// takeEntry answers a node that asks for its place.
func (n *Node) takeEntry(ctx context.Context, from nodeport.Peer, body []byte) ([]byte, error) {
	f := fields{b: body}
	server, addr, level := f.text(), f.text(), f.u16()
	if f.bad || len(f.b) > 0 || addr == "" || server != "" && nodeOf(server) != from.NodeID {
		return nil, errBadCall
	}
	id, err := n.admit(ctx, from.NodeID, server, addr, level)
	switch {
	case errors.Is(err, errRemoved):
		return []byte{noServer}, nil
	case errors.Is(err, consensus.ErrNotLeader), errors.Is(err, ErrNoLeader):
		node, leader, known := n.leaderAddr()
		if known && node != n.cfg.NodeID {
			return appendText(appendText([]byte{elsewhere}, node), leader), nil
		}
		if known { // this node, which has just been elected or replaced
			return []byte{elsewhere}, nil
		}
		return []byte{elsewhere}, n.noteMoved(from.NodeID, addr)
	case err != nil:
		return nil, err
	}
	return appendU64(appendText(appendText([]byte{entered}, id), n.cfg.NodeID), n.table.Index()+1), nil
}

// noteMoved notes the address of a node that looks for a leader, unless the node is still live at another one. Its vote may be needed
// to elect that leader.
func (n *Node) noteMoved(node, addr string) error {
	if m, known := n.gossip.Load().Member(node); known && m.State == gossip.Live {
		return nil
	}
	return n.setPlace(func(m *member) { m.notePeer(node, addr, m.Peers[node].Index+1) })
}

// admit gives a node its place: the one it says it has, at its present address, or a new one. Only the leader can.
func (n *Node) admit(ctx context.Context, node, server, addr string, level uint16) (string, error) {
	if !n.leader.leading() {
		return "", ErrNoLeader
	}
	if err := n.checkNewer(ctx, node, addr); err != nil {
		return "", err
	}
	done, err := n.leader.serversLock.await(ctx)
	if err != nil {
		return "", err
	}
	defer done()
	r := n.replica.Load()
	if err := r.Barrier(ctx); err != nil {
		return "", err
	}
	if info, known := n.table.NodeInfo(node); known && info.Revoked {
		return "", coded(codeRevoked, "node %q was revoked", node)
	}
	if err := placement.CheckLevel(n.table.Level(), level); err != nil {
		return "", coded(codeDenied, "%v", err)
	}
	if server != "" && !r.HasServer(server) {
		return "", errRemoved
	}
	if err := n.checkConflict(node, addr); err != nil {
		return "", err
	}
	if err := n.setPlace(func(m *member) { m.notePeer(node, addr, n.table.Index()+1) }); err != nil || server != "" {
		return server, err
	}
	for _, s := range r.Servers() {
		if nodeOf(s.ID) != node {
			continue
		}
		if err := r.Remove(ctx, s.ID); err != nil {
			return "", err
		}
		n.log.Info("a replica was removed, since its node has joined as a new one", "server", s.ID)
	}
	server = fmt.Sprintf("%s.%d", node, r.LastIndex()+1)
	n.log.Info("a node enters the cluster", "peer", node, "server", server, "address", addr)
	return server, r.AddNonvoter(ctx, server)
}

// checkConflict returns an error if another live node has this address, or if the node itself is live at another address: then one
// of the two runs with a copy of the other's data. A node counts as live until it has missed two renewals.
func (n *Node) checkConflict(node, addr string) error {
	for _, s := range n.table.Leases() {
		ago, leading := n.leader.granter.sinceRenewal(s.ID, n.cfg.Now())
		switch {
		case !leading || ago >= 2*n.times().Renew:
		case s.Node != node && n.addrOf(s.Node) == addr:
			return coded(codeUnable, "%s is already the address of node %s: give one of them another address", addr, s.Node)
		case s.Node == node && s.NodeAddr != addr && addr != n.nodeAddr:
			return coded(codeCopy, "node %s still runs at %s, and this one has a copy of its data: "+
				"start this one with another --node-id and an empty data directory", node, s.NodeAddr)
		}
	}
	return nil
}

// notePeers updates the addresses of the nodes that have a lease. Once this node is a member, it removes those that have neither
// a lease nor a replica.
func (n *Node) notePeers(m *member) {
	known := map[string]bool{}
	for _, s := range n.table.Leases() {
		m.notePeer(s.Node, s.NodeAddr, uint64(s.ID))
		known[s.Node] = true
	}
	for _, s := range n.replica.Load().Servers() {
		known[nodeOf(s.ID)] = true
	}
	if n.Node() != 0 {
		m.Peers = maps.Clone(m.Peers)
		maps.DeleteFunc(m.Peers, func(node string, _ peer) bool { return !known[node] })
	}
}

// peerAddrs are the node ports of the other nodes.
func (n *Node) peerAddrs() []string {
	var out []string
	for node := range n.place().Peers {
		out = append(out, n.addrOf(node))
	}
	slices.Sort(out)
	return out
}

// seeds are where gossip of other nodes is reached.
func (n *Node) seeds() []string {
	out := n.met.list()
	for _, s := range n.table.Leases() {
		if s.Node != n.cfg.NodeID && s.GossipAddr != "" {
			out = append(out, s.GossipAddr)
		}
	}
	return out
}
