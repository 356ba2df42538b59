// Package spread copies records between nodes outside Raft, so that a record reaches each node that needs it once.
//
// Each start of a node is an origin, which numbers its records. An origin pushes new records to its peers. A node pulls what it
// lacks when a peer appears or disappears, when a push reveals a gap, and from one random peer every 30 s.
// docs/internals/design/consensus.md#records-outside-raft gives the reasons.
//
// The package stores no records, and trusts its caller to authenticate peers. A peer has a goroutine only while a call to it is
// due. [Node.Run] owns those goroutines. It stops waiting for them after a second, so that a hung disk cannot block a shutdown.
package spread

import (
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
)

const (
	repairInterval = 30 * time.Second
	stopTimeout    = time.Second
)

// Vector maps each origin, which is one start of a node, to the highest known sequence number of its records.
type Vector map[uint64]uint64

// Page is a batch of a log's records that is small enough for one call to a peer. More is set if further records follow.
type Page struct {
	Data []byte // empty if there is nothing to copy
	Last uint64 // the highest sequence number of the log's own origin in Data, or 0
	More bool
}

// Log stores one kind of record, numbered by origin, and lets a Topic read and write them in pages. It must be safe for concurrent use.
type Log interface {
	// Origin returns the ID of the origin under which this process numbers the records that it creates.
	Origin() uint64
	// Seen returns the highest sequence number that the log knows of an origin.
	Seen(origin uint64) uint64
	Vector() (Vector, error)
	// Read returns one page of the records whose numbers exceed those in seen, in the order of each origin. It reads the records of all
	// origins if all is set, and otherwise only those that this process has created.
	Read(seen Vector, all bool) (Page, error)
	// Write stores the data of a peer's page. It must accept records that it already has.
	Write(peer string, data []byte) error
}

// Peer is another node, from its start until it stops. After a restart, that node is a new Peer.
type Peer struct {
	Name, Region string
	Start        uint64 // changes when the node restarts
	// Call is the function that sends an encoded request to the peer's [Node.Serve], and returns the response.
	Call func(ctx context.Context, request []byte) ([]byte, error)
}

// Node holds one node's topics and its list of peers, and replicates each topic's log with those peers. It is safe for concurrent use.
type Node struct {
	self  Peer
	start atomic.Uint64
	log   *slog.Logger
	ctx   context.Context // ends when Run stops
	stop  context.CancelFunc
	tasks sync.WaitGroup

	mu     sync.Mutex // guards the maps, exchanges and tasks of all topics, and is never held during I/O
	peers  map[string]Peer
	topics map[string]*Topic
}

// New returns a node without topics and peers.
func New(name, region string, log *slog.Logger) *Node {
	n := &Node{self: Peer{Name: name, Region: region}, log: log, topics: map[string]*Topic{}}
	n.ctx, n.stop = context.WithCancel(context.Background())
	return n
}

// Add creates and returns the Topic that replicates a log with the peers' logs of the same name. It must precede SetPeers. A nil Node
// returns a nil Topic.
func (n *Node) Add(name string, log Log) *Topic {
	if n == nil {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.topics[name] = &Topic{node: n, name: name, log: log, exchanges: map[string]*exchange{}, pulling: make(chan struct{}, 1)}
	return n.topics[name]
}

// SetPeers replaces the list of the other live nodes. Each topic then starts to exchange records with new peers, and stops with departed
// ones, whose records it pulls from their backups. start is the Peer.Start by which the peers know this node. Calls must not overlap.
func (n *Node) SetPeers(start uint64, peers []Peer) {
	byName := map[string]Peer{}
	for _, p := range peers {
		byName[p.Name] = p
	}

	n.mu.Lock()
	n.start.Store(start)
	n.peers = byName
	topics := slices.Collect(maps.Values(n.topics))
	n.mu.Unlock()

	for _, t := range topics {
		t.setPeers(byName)
	}
}

// Run pulls missing records from a random peer about every 30 s, until ctx ends. It then cancels all calls to peers, and waits up to a
// second for them.
func (n *Node) Run(ctx context.Context) error {
	for chans.Sleep(ctx, repairInterval/2+rand.N(repairInterval)) {
		n.repair()
	}

	n.mu.Lock()
	n.stop()
	n.mu.Unlock()

	stopped := make(chan struct{})
	go func() { n.tasks.Wait(); close(stopped) }()
	select {
	case <-stopped:
	case <-time.After(stopTimeout):
	}
	return nil
}

// repair pulls all topics from one random peer. It uses the same peer for all, so that the pulls share a connection.
func (n *Node) repair() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.peers) == 0 {
		return
	}

	name := slices.Collect(maps.Keys(n.peers))[rand.N(len(n.peers))]
	for _, t := range n.topics {
		if e := t.exchanges[name]; e != nil {
			e.startPull()
		}
	}
}
