package cluster

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/trunkline-edge/trunkline/wire"
)

// nodeState is the content of the state file: the IDs of the node, its cluster and its replica, flags for the state of its membership, and
// its peers' addresses and keys. Together with the replica, it lets a node restart without any join address.
type nodeState struct {
	Node     string      `json:"node"`
	Cluster  clusterInfo `json:"cluster"`
	Server   string      `json:"server"`    // Raft ID of the replica; empty if the node needs a new replica
	PinnedAt uint64      `json:"pinned_at"` // the node's key was pinned at or before this log index

	Forming   bool `json:"forming,omitempty"`   // the node is forming the cluster and has yet to commit the first entry
	Joined    bool `json:"joined,omitempty"`    // the node has been a member with this replica
	Left      bool `json:"left,omitempty"`      // the node has left the cluster
	Copy      bool `json:"copy,omitempty"`      // this directory is a copy of a running node's, according to the leader
	Recovered bool `json:"recovered,omitempty"` // the cluster was recovered from this directory, and the node has not rejoined yet

	AwaitsVoters bool `json:"awaits_voters,omitempty"` // so that a restart does not make a new node ready; see CheckVoters

	OnlyVoter     bool   `json:"only_voter,omitempty"`
	OnlyVoterTerm uint64 `json:"only_voter_term,omitempty"` // the term in which OnlyVoter last changed

	Stopped wire.LeaseID `json:"stopped,omitempty"` // the last lease under which the node has announced a stop

	ReachedAddr string `json:"reached_addr,omitempty"` // the node port address at which a peer last reached this node

	Peers map[string]peerState `json:"peers,omitempty"` // by node ID
}

// clusterInfo holds a cluster's name, ID, incarnation, generation and profile. Before a node's first join, only Name is set.
type clusterInfo struct {
	Name        string `json:"name"`
	ID          id128  `json:"id"`          // the cluster's first incarnation; a recovery does not change it
	Incarnation id128  `json:"incarnation"` // changes with the generation
	Generation  uint32 `json:"generation"`
	Profile     uint8  `json:"profile"`
}

func (c clusterInfo) exists() bool { return c.ID != id128{} }

// peerState holds a peer's address and key hash in the state file, so that a restarted node can reach and authenticate the peer before
// gossip and the table are available.
type peerState struct {
	Addr  string `json:"addr"`          // address of the node port
	Index uint64 `json:"index"`         // the log index at which Addr was learned
	Key   []byte `json:"key,omitempty"` // hash of the pinned key
}

// setPeerAddr stores another node's address, and index, the log index at which it was learned. It does nothing if the address is empty or
// unchanged, or if index is not above that of the stored address.
func (s *nodeState) setPeerAddr(node, addr string, index uint64) {
	old := s.Peers[node]
	isNewAddr := addr != "" && addr != old.Addr
	if node != s.Node && isNewAddr && index > old.Index {
		s.Peers[node] = peerState{addr, index, old.Key}
	}
}

// dropReplica clears the server ID and related state, so that the node requests a new replica when it next joins.
func (s *nodeState) dropReplica() { s.Server, s.PinnedAt, s.Joined, s.Forming = "", 0, false, false }

// startGeneration switches s to the new generation c after a recovery. It clears the log indexes and pinned keys, which were
// valid only in the old generation.
func (s *nodeState) startGeneration(c clusterInfo) {
	s.Cluster = c
	s.PinnedAt = 0
	for node, p := range s.Peers {
		s.Peers[node] = peerState{Addr: p.Addr}
	}
}

// stateStore keeps the state file, and a copy of it in memory. It is safe for concurrent use.
type stateStore struct {
	dir     *dataDir
	mu      sync.Mutex // serializes update
	current atomic.Pointer[nodeState]
}

// get returns the in-memory copy of the state file. The caller must not modify the result.
func (st *stateStore) get() *nodeState { return st.current.Load() }

// update applies change to a copy of the state. If the copy then differs, update writes it to the state file and makes it current.
func (st *stateStore) update(change func(*nodeState)) error {
	st.mu.Lock()
	defer st.mu.Unlock()

	next := *st.get()
	next.Peers = maps.Clone(next.Peers)
	change(&next)
	if reflect.DeepEqual(&next, st.get()) {
		return nil
	}
	if err := st.dir.writeState(&next); err != nil {
		return err
	}
	st.current.Store(&next)
	return nil
}

// times returns the lease timing of the cluster's profile.
func (st *stateStore) times() Times { return TimesOf(st.get().Cluster.Profile) }

// serverID returns the Raft server ID for a replica of node, as NODE.INDEX. index is the log index at which the replica is added.
func serverID(node string, index uint64) string { return fmt.Sprintf("%s.%d", node, index) }

// nodeOf returns the node ID in a Raft server ID, which is the part before the last dot.
func nodeOf(server string) string {
	if i := strings.LastIndexByte(server, '.'); i >= 0 {
		return server[:i]
	}
	return server
}

type id128 [16]byte

func randomID() (id id128) {
	_, _ = rand.Read(id[:]) // crypto/rand never fails
	return id
}

// MarshalText encodes the ID as 32 hex digits.
func (id id128) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, id[:]), nil }

// UnmarshalText decodes 32 hex digits.
func (id *id128) UnmarshalText(text []byte) error {
	if len(text) != 2*len(id) {
		return fmt.Errorf("invalid ID %.40q: want 32 hex digits", text)
	}
	_, err := hex.Decode(id[:], text)
	return err
}
