package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/consensus"
	"github.com/trunkline-edge/trunkline/cluster/gossip"
	"github.com/trunkline-edge/trunkline/cluster/nodeport"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/internal/system/osfile"
)

// defaultClusterName is the name of a cluster that was started without a key file.
const defaultClusterName = "trunkline"

// Open validates cfg, binds the node's ports, and loads or creates its data directory. The returned node contacts no other node before Run.
func Open(cfg Config) (*Node, error) {
	cfg.setDefaults()
	n := newNode(cfg)
	// Run the steps in order, and close the node if one fails. The node port comes before any file, so a port conflict changes no file.
	steps := []func() error{
		cfg.Validate, n.listen, n.dir.open, n.dir.checkNotRestoring, n.openKeys, n.migrateFormat1, n.openState,
		n.openMembership, n.openPort, n.openReplica, n.stale.arm,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			_ = n.Close()
			return nil, fmt.Errorf("open cluster node: %w", err)
		}
	}
	return n, nil
}

func (n *Node) listen() (err error) {
	if n.cfg.Listener == nil {
		n.cfg.Listener, err = n.cfg.Network.Listen(n.cfg.NodeAddr)
		if err != nil {
			return fmt.Errorf("listen on node port: %w", err)
		}
	}
	bound := n.cfg.Listener.Addr().String()
	host, port, err := net.SplitHostPort(cmp.Or(n.cfg.AdvertiseNode, bound))
	if port == "0" {
		_, port, err = net.SplitHostPort(bound)
	}
	n.roster.addr = net.JoinHostPort(host, port)
	return wrapf(err, "invalid advertise address")
}

// openKeys loads the cluster's secrets from the configuration, the data directory or the invite, in that order. If it finds none, it
// generates a secret, and saves it in a key file if there is a data directory. It fails instead if that directory was recovered.
func (n *Node) openKeys() (err error) {
	path := n.dir.path(nodeDir, clusterKeyFile)
	switch {
	case n.cfg.Keys != nil:
		n.keys = n.cfg.Keys
	case HasKeyFile(n.cfg.DataDir):
		n.keys, err = trust.LoadKeys(path)
	case n.cfg.Invite != nil:
		n.keys = n.cfg.Invite.Keys(path)
	case path == "":
		n.keys = trust.NewKeys(defaultClusterName)
	default:
		if s, _ := n.dir.readState(); s.Recovered { // a new secret could not decrypt the table's records
			return fmt.Errorf("data directory %s was restored or recovered, and has no key file; set --key-file", n.cfg.DataDir)
		}
		if err = osfile.WritePrivate(path, trust.NewKeys(defaultClusterName).File()); err == nil {
			n.keys, err = trust.LoadKeys(path)
		}
	}
	return err
}

// openState loads the state file and checks it against the configuration. It sets aside the Raft files of a node that has left or has no
// server ID, and a node that has left gets a fresh state. If the node has neither a cluster nor join addresses, it creates a cluster.
func (n *Node) openState() error {
	s, err := n.dir.readState()
	if err = cmp.Or(err, n.checkState(s)); err != nil {
		return err
	}

	if s.Node != "" && (s.Server == "" || s.Left) {
		if err := consensus.SetAside(n.dir.path(raftDir)); err != nil {
			return err
		}
	}
	if s.Node == "" || s.Left {
		s = &nodeState{Node: n.cfg.NodeID, Cluster: clusterInfo{Name: n.keys.Name()}, Peers: map[string]peerState{}}
	}
	n.state.current.Store(s)

	if s.Recovered {
		// After a recovery, give the backends time to reclaim their rooms before those rooms are assigned to others.
		n.leader.holdFreeRowsUntil = n.cfg.Now().Add(n.state.times().ExpireAfter)
	}

	if s.Cluster.exists() || len(n.cfg.Join) > 0 {
		return nil
	}
	if n.cfg.BootstrapExpect == 0 && n.cfg.Keys != nil { // a key file suggests that other nodes exist
		n.log.Warn("this node has formed a NEW cluster, since it has no data and no address to join; to join an existing one instead, "+
			"stop it, empty its data directory, and start it with --join ADDRESS", "cluster", n.keys.Name())
	}
	return n.createCluster()
}

// checkState returns an error if the state file belongs to another node or cluster than the configuration names, is a copy of another
// node's, or is that of a node that has left and has no join address.
func (n *Node) checkState(s *nodeState) error {
	switch dir, invite := n.cfg.DataDir, n.cfg.Invite; {
	case invite != nil && (invite.Cluster != n.keys.Name() || s.OnlyVoter && s.Cluster.ID != invite.ClusterID):
		return fmt.Errorf("data directory %s (cluster %s) and the invite in --join (cluster %s) belong to different clusters; "+
			"start with an empty data directory, or remove the invite to keep the data", dir, n.keys.Name(), invite.Cluster)
	case s.Node == "":
	case s.Node != n.cfg.NodeID:
		return fmt.Errorf("data directory %s belongs to node %q, not %q; set --node-id=%[2]q or use another --data-dir", dir, s.Node, n.cfg.NodeID)
	case s.Cluster.Name != n.keys.Name():
		return fmt.Errorf("data directory %s belongs to cluster %q, but the key file is for %q; use the original key file or an empty data directory",
			dir, s.Cluster.Name, n.keys.Name())
	case s.Copy:
		return fmt.Errorf("data directory %s is a copy of the directory that node %q uses; "+
			"start this node with another --node-id and an empty data directory", dir, s.Node)
	case s.Left && len(n.cfg.Join) == 0:
		return fmt.Errorf("node %q has left cluster %q; start it with --join to rejoin, "+
			"or with an empty data directory to form a new cluster", s.Node, s.Cluster.Name)
	}
	return nil
}

func (n *Node) openGossip(bind string) error {
	n.gossipProfile = n.state.get().Cluster.Profile
	g, err := gossip.New(gossip.Config{
		Name: n.cfg.NodeID, Cluster: n.keys.Name(), Meta: n.gossipMeta(),
		Keys: n.keys.GossipKeys, KeysChanged: n.keys.Changed,
		Network: n.cfg.Network, Bind: bind, Advertise: n.cfg.AdvertiseGossip,
		Profile: gossip.Profile(n.gossipProfile), Seeds: n.gossipSeeds, Loads: n.Loads.outgoing, OnLoad: n.Loads.receive,
		Report: n.Loads.distances.report, OnProbe: n.onProbe, Log: n.log, Now: n.cfg.Now,
	})
	if err == nil {
		n.gossip.Store(g)
	}
	return err
}

func (n *Node) onProbe(peer string, roundTrip time.Duration, report []byte) {
	n.Loads.distances.probed(peer, roundTrip, report)
	n.fit.probed(peer, roundTrip)
}

var errReplicaMissing = errors.New("table files are missing")

// openReplica loads the node's replica, if it has one. If the files are damaged or missing and other nodes can supply the table, it clears
// the server ID, moves the files aside and returns nil. If the node is the only voter, or knows no peer or join address, it returns an
// error that tells the operator how to recover.
func (n *Node) openReplica() error {
	s := n.state.get()
	dir := n.dir.path(raftDir)
	if s.Server == "" || n.replica.Load() != nil {
		return nil
	}

	err := n.loadReplica(s)
	switch {
	case !errors.Is(err, consensus.ErrCorrupt) && !errors.Is(err, errReplicaMissing):
		return err
	case s.OnlyVoter || len(s.Peers) == 0 && len(n.cfg.Join) == 0:
		return fmt.Errorf("load %s: %w; run 'trunkline snapshot restore', recover another node that has the table, "+
			"or start with an empty data directory", dir, err)
	}

	// Clear the replica's server ID and move its files aside. The replica may have forgotten a vote, so the ID must not be used again.
	n.log.Error("this node's table is damaged; keeping the files and fetching the table from the other nodes", "dir", dir, "err", err)
	if err := n.state.update((*nodeState).dropReplica); err != nil {
		return err
	}
	return consensus.SetAside(dir)
}

func (n *Node) loadReplica(s *nodeState) error {
	r, err := consensus.New(consensus.Config{
		ID: s.Server, Dir: n.dir.path(raftDir), Listener: n.raftListener, Dial: n.dialReplica,
		Timing: raftTiming(s.Cluster.Profile), SnapshotBytes: n.cfg.SnapshotBytes, Log: n.log, Now: n.cfg.Now, Open: n.cfg.OpenFile,
	}, n.table)
	if err != nil {
		return err
	}

	fresh, err := r.IsEmpty()
	switch {
	case err != nil || !fresh:
	case s.Forming:
		err = r.Bootstrap(s.Server)
	case s.Joined:
		// The node has been a member with this replica, so an empty replica means that its files are lost.
		err = errReplicaMissing
	}
	if err != nil {
		err = errors.Join(err, r.Close())
		n.raftListener = n.port.Listener(nodeport.Raft) // Close has closed the listener, and the next replica needs one
		return err
	}

	n.replica.Store(r)
	return nil
}
