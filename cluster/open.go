package cluster

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/placement"
)

// Open binds the ports between nodes, and reads or makes what the data directory has. Nothing that others see is started
// before Run. Errors say what to do: a directory in use, one that others may read, one of another kind or node, a log or
// snapshot that is damaged.
func Open(cfg Config) (*Node, error) {
	cfg.fill()
	n := newNode(cfg)
	n.refusals = n.every(lineEvery)
	err := cfg.Validate()
	if err == nil {
		err = n.open()
	}
	if err != nil {
		_ = n.Close()
		return nil, fmt.Errorf("open the cluster's node: %w", err)
	}
	return n, nil
}

func (n *Node) open() error {
	// Ports come first: when one is taken, nothing on the disk has been touched.
	for _, step := range []func() error{n.bind, n.openDir, n.openPlace, n.openPort, n.openReplica} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// bind takes the node port.
func (n *Node) bind() (err error) {
	if n.cfg.Listener == nil {
		if n.cfg.Listener, err = n.cfg.Network.Listen(n.cfg.NodeAddr); err != nil {
			return fmt.Errorf("bind the node port: %w", err)
		}
	}
	n.nodeAddr, err = advertised(n.cfg.AdvertiseNode, n.cfg.Listener.Addr().String())
	return err
}

// advertised is the address that others are told.
func advertised(said, bound string) (string, error) {
	if said == "" {
		return bound, nil
	}
	host, port, err := net.SplitHostPort(said)
	if err != nil {
		return "", fmt.Errorf("the address to advertise, %q, is not host:port", said)
	}
	if port == "0" {
		_, port, err = net.SplitHostPort(bound)
	}
	return net.JoinHostPort(host, port), err
}

// openDir locks the data directory and reads the secrets.
func (n *Node) openDir() (err error) {
	if n.cfg.DataDir == "" {
		if n.identity, err = trust.OpenIdentity("", time.Now); err == nil {
			n.keys, err = n.openKeys()
		}
		return err
	}
	if n.dir, err = openDir(n.cfg.DataDir); err != nil {
		return err
	}
	if n.identity, err = trust.OpenIdentity(filepath.Join(n.cfg.DataDir, nodeFolder), time.Now); err != nil {
		return err
	}
	n.keys, err = n.openKeys()
	return err
}

// ownName is the name of a cluster that was given none.
const ownName = "trunkline"

// openKeys returns the cluster's secrets: those of the configuration or of the key file in the data directory. A node that has neither
// uses its invite, or makes a key file.
func (n *Node) openKeys() (*trust.Keys, error) {
	path := ""
	if n.cfg.Keys != nil {
		return n.cfg.Keys, nil
	}
	if n.cfg.DataDir != "" {
		path = filepath.Join(n.cfg.DataDir, nodeFolder, ownKeyFile)
		if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
			return trust.LoadKeys(path)
		}
	}
	keys := trust.NewKeys(ownName)
	switch {
	case n.cfg.Invite != nil:
		return n.cfg.Invite.Keys(path), nil
	case path == "":
		return keys, nil
	}
	if err := trust.WritePrivate(path, keys.File()); err != nil {
		return nil, err
	}
	return trust.LoadKeys(path)
}

// openPlace finds out which place in which cluster this node has: the one it had; none, to be asked for; or the first in a
// new cluster.
func (n *Node) openPlace() error {
	m, known, err := member{}, false, error(nil)
	if n.cfg.DataDir != "" {
		m, known, err = readMember(n.cfg.DataDir)
	}
	if err == nil {
		err = n.checkInvite(&m)
	}
	if err != nil {
		return err
	}
	if known {
		return n.returnTo(m)
	}
	if n.dir != nil {
		if files, err := n.dir.replicaFiles(); err != nil || len(files) > 0 {
			return errors.Join(err, fmt.Errorf("%s has a table (%v) but does not say which node's: "+
				"it is of an older version or was copied; name another directory", n.cfg.DataDir, files))
		}
	}
	if len(n.cfg.Join) > 0 {
		n.member = member{Node: n.cfg.NodeID, Cluster: n.keys.Name()}
		return nil
	}
	if n.cfg.BootstrapExpect == 0 && n.cfg.Keys != nil { // without a key file no other node could join
		n.log.Warn("this node has formed a NEW cluster, since it has no data and no address to join; to join an existing one instead, "+
			"stop it, empty its data directory, and start it with --join ADDRESS", "cluster", n.keys.Name())
	}
	return n.found()
}

// returnTo takes up the place that the data directory names.
func (n *Node) returnTo(m member) error {
	switch {
	case m.Node != n.cfg.NodeID:
		return fmt.Errorf("the data directory %s is that of node %q, not of %q: use that id, or another directory",
			n.cfg.DataDir, m.Node, n.cfg.NodeID)
	case m.Cluster != n.keys.Name():
		return fmt.Errorf("the data directory %s is of cluster %q, the key file of %q: "+
			"use its own key file, or an empty directory to join %[3]q", n.cfg.DataDir, m.Cluster, n.keys.Name())
	case m.Copy:
		return fmt.Errorf("the data directory %s is a copy, and node %q has run with the original since: "+
			"start this node with another --node-id and an empty data directory", n.cfg.DataDir, m.Node)
	case m.Left && len(n.cfg.Join) == 0:
		return fmt.Errorf("node %q has left cluster %q: start it with --join to enter again, "+
			"or with an empty data directory to form a new one", m.Node, m.Cluster)
	case m.Left:
		m = member{Node: m.Node, Cluster: m.Cluster}
	}
	n.member = m
	if m.Recovered {
		n.leader.holdFreeRowsUntil = n.cfg.Now().Add(TimesOf(m.Profile).Dead)
	}
	if m.Server == "" && n.dir != nil {
		if err := consensus.SetAside(n.dir.path); err != nil { // again, in case the last call was interrupted
			return err
		}
	}
	a, err := trust.LoadAuthority(n.authorityPath())
	if err == nil {
		n.authority.Store(a)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (n *Node) authorityPath() string { return filepath.Join(n.cfg.DataDir, nodeFolder, authorityFile) }

// firstServer names the replica of the node that forms a cluster.
func firstServer(node string) string { return node + ".1" }

// found creates a new cluster, with this node as its first. The first entry of the table is proposed by form.
func (n *Node) found() error {
	m := member{
		Node: n.cfg.NodeID, Cluster: n.keys.Name(), Server: firstServer(n.cfg.NodeID),
		Generation: generationAt(n.cfg.Now()), Profile: n.cfg.Profile, Forming: true, Only: true,
	}
	_, _ = rand.Read(m.Incarnation[:]) // crypto/rand never fails
	m.Lineage = m.Incarnation
	if err := n.makeAuthority(); err != nil {
		return err
	}
	n.mu.Lock()
	n.member = m
	n.mu.Unlock()
	if err := n.signOwn(); err != nil {
		return err
	}
	return writeMember(n.cfg.DataDir, m) // last: from here on the cluster is there
}

// generationAt counts minutes, so that a table made anew where one was lost gives epochs above the old ones.
func generationAt(now time.Time) uint32 {
	minutes := now.Sub(time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)) / time.Minute
	return uint32(min(max(minutes, 1), 1<<24-1))
}

// makeAuthority makes what signs the certificates of a cluster.
func (n *Node) makeAuthority() error {
	a, err := trust.NewAuthority(time.Now())
	if err == nil && n.cfg.DataDir != "" {
		err = a.Save(n.authorityPath())
	}
	if err != nil {
		return err
	}
	n.authority.Store(a)
	return nil
}

// signOwn has this node's own authority sign its certificate.
func (n *Node) signOwn() error {
	g, err := n.authority.Load().Issue(n.identity.Public(), trust.Claims{Incarnation: n.place().Incarnation, NodeID: n.cfg.NodeID},
		time.Now(), trust.CertificateLife)
	if err != nil {
		return err
	}
	return n.identity.SetGrant(g)
}

// openPort makes the node port, the calls over it, and gossip, which binds its own sockets.
func (n *Node) openPort() (err error) {
	n.server = rpc.NewServer(n.log, n.handlers()...)
	cfg := nodeport.Default()
	cfg.Listener, cfg.Network, cfg.Log = n.cfg.Listener, n.cfg.Network, n.log
	cfg.ServerTLS = n.identity.ServerTLS(n.allowed)
	cfg.ClientTLS = func(node string) *tls.Config { return n.identity.ClientTLS(node, n.allowed) }
	cfg.EnrolTLS = trust.EnrolTLS()
	cfg.Peer = peerOf
	cfg.Serve = map[nodeport.Kind]nodeport.Handler{
		nodeport.Control: func(ctx context.Context, conn net.Conn, peer nodeport.Peer) { n.server.Serve(ctx, conn, peer) },
		nodeport.Link:    n.serveLink,
	}
	if n.port, err = nodeport.New(cfg); err != nil {
		return err
	}
	n.raft = n.port.Listener(nodeport.Raft)
	n.client = rpc.NewClient(n.port)
	return n.openGossip(n.cfg.GossipAddr)
}

// openGossip binds gossip, in the times of the profile that this node knows.
func (n *Node) openGossip(bind string) error {
	g, err := gossip.New(gossip.Config{
		Name: n.cfg.NodeID, Cluster: n.keys.Name(), Meta: n.meta(),
		Keys: n.keys.GossipKeys, KeysChanged: n.keys.Changed,
		Network: n.cfg.Network, Bind: bind, Advertise: n.cfg.AdvertiseGossip,
		Profile: gossip.Profile(n.place().Profile), Seeds: n.seeds, Loads: n.ownLoads, OnLoad: n.takeLoads,
		Log: n.log, Now: n.cfg.Now,
	})
	if err == nil {
		n.gossip.Store(g)
	}
	return err
}

func peerOf(s tls.ConnectionState) (nodeport.Peer, error) {
	p, ok := trust.PeerOf(s)
	if !ok {
		return nodeport.Peer{}, errors.New("the certificate names no node")
	}
	return nodeport.Peer{NodeID: p.NodeID, KeyHash: p.KeyHash, Incarnation: p.Incarnation}, nil
}

// allowed refuses the certificate of a node that the cluster has revoked or removed, or that another machine has replaced.
//
// A name gets a new key only after its lease has ended. So an earlier certificate for another key is that of a former member.
// A follower without a lease accepts a later one. Its table may be from before the leader's machine was replaced, and only that
// leader can update it.
func (n *Node) allowed(p trust.Peer) error {
	info, known := n.table.NodeInfo(p.NodeID)
	_, held := n.LeaseUntil()
	switch {
	case !known:
		return nil
	case info.Revoked:
		return named(p.NodeID, ErrRevoked)
	case info.Key == p.KeyHash:
		return nil
	case p.Issued < info.Ended:
		return errors.New("its certificate is from before it was removed or replaced")
	case info.Key != [32]byte{} && (held || n.leader.leading()):
		return named(p.NodeID, ErrBound)
	}
	return nil
}

// openReplica opens the replica of a node that has a place.
func (n *Node) openReplica() error {
	m := n.place()
	if m.Server == "" {
		return nil
	}
	r, err := n.newReplica(m)
	switch {
	case errors.Is(err, consensus.ErrCorrupt) && !m.Only && (len(m.Peers) > 0 || len(n.cfg.Join) > 0):
		n.log.Error("this node's table is damaged; the node keeps the files, and fetches the table from the others",
			"folder", n.dir.path, "err", err)
		return n.forgetReplica()
	case errors.Is(err, consensus.ErrCorrupt):
		return fmt.Errorf("load %s: %w: restore a snapshot with `trunkline snapshot restore`, recover another node that has the table, "+
			"or begin with an empty data directory", n.dir.path, err)
	case err != nil:
		return err
	}
	fresh, err := r.Fresh()
	switch {
	case err != nil || !fresh:
	case m.Forming:
		err = r.Bootstrap(m.Server)
	case m.Settled:
		// What it had promised as a voter is gone with the files, so it must not come back under that name.
		_ = r.Close()
		if m.Only || len(m.Peers) == 0 && len(n.cfg.Join) == 0 {
			return fmt.Errorf("the table in %s is gone: restore a snapshot with `trunkline snapshot restore`, or begin with an empty data directory", n.dir.path)
		}
		n.log.Warn("what this node kept of the table is gone; it is fetched from the others")
		return n.forgetReplica()
	}
	if err != nil {
		return errors.Join(err, r.Close())
	}
	n.replica.Store(r)
	return nil
}

// forgetReplica sets the replica aside. The node then asks for a new place, with a server id that was never used.
func (n *Node) forgetReplica() error {
	if err := n.setPlace(func(m *member) { m.Server, m.Settled, m.Forming = "", false, false }); err != nil {
		return err
	}
	if n.dir == nil {
		return nil
	}
	return consensus.SetAside(n.dir.path)
}

func (n *Node) newReplica(m member) (*consensus.Replica, error) {
	timing := consensus.OneRegion()
	if m.Profile == placement.MultiRegion {
		timing = consensus.MultiRegion()
	}
	cfg := consensus.Config{
		ID: m.Server, Listener: n.raft,
		Dial: func(ctx context.Context, id string) (net.Conn, error) {
			node, addr := nodeOf(id), n.addrOf(nodeOf(id))
			if err := n.checkNewer(ctx, node, addr); err != nil {
				return nil, err
			}
			return n.port.Dial(ctx, addr, node, nodeport.Raft)
		},
		Timing: timing, SnapshotBytes: n.cfg.SnapshotBytes, Log: n.log, Now: n.cfg.Now, Open: n.cfg.OpenFile,
	}
	if n.dir != nil {
		cfg.Dir = n.dir.path
	}
	return consensus.New(cfg, n.table)
}
