package nodeport

import (
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/trust"
)

const (
	handshakeTimeout  = 5 * time.Second  // time for an accepted connection to finish TLS and the hello exchange
	dialTimeout       = 10 * time.Second // includes the handshake
	joinLifetime      = 30 * time.Second // maximum age of an accepted Join connection
	maxHandshakeBytes = 32 << 10
	maxPending        = 256 // limit for the concurrent handshakes from addresses without a member and, separately, for Join connections
	maxPendingPerAddr = 64
	maxPerNode        = 1024 // maximum inbound connections from one node, including the lanes of its links and those that it has relayed
	listenerBacklog   = 64
)

// Kind is the purpose of a connection.
type Kind string

// The kinds of connections.
const (
	Raft    Kind = "raft"    // replication of the table
	Control Kind = "control" // calls between members
	Link    Kind = "link"    // messages of clients and backends
	Relay   Kind = "relay"   // a Link connection to a third node
	Site    Kind = "site"    // HTTP requests for a static site
	Join    Kind = "join"    // join requests, which non-members may also send
)

// Claims is the identity that a node presents in the handshake: its ID, its cluster's incarnation, and the log index by which its key was
// pinned. Config.Authorize validates the claims.
type Claims struct {
	NodeID      string   `json:"node,omitzero"`
	Incarnation [16]byte `json:"incarnation,omitzero"` // cluster incarnation, or zero before the first join
	// PinnedAt is a log index at or after the entry that pinned the node's key. A peer that has not applied this index may
	// not know the key yet.
	PinnedAt uint64 `json:"pinned_at,omitzero"`
}

// Peer describes the other end of a connection: its claims, key, secret and address, and the connection's kind and direction.
type Peer struct {
	Claims
	KeyHash [32]byte    // hash of the peer's TLS public key
	Secret  trust.KeyID // ID of the secret that the peer authenticated with, if any
	Kind    Kind
	Inbound bool // the peer dialed this node
	Remote  net.Addr
}

// Handler serves a connection. The port closes the connection when the handler returns. ctx is canceled when the port stops.
type Handler func(ctx context.Context, conn net.Conn, peer Peer)

// Config configures a Port. Only Invite, Serve and Log are optional.
type Config struct {
	Listener net.Listener // closed by Run
	Network  Network
	Identity *trust.Identity
	Keys     *trust.Keys
	// Invite looks up the secret of an invite. A peer can authenticate with an invite only on an inbound Join connection.
	Invite func(trust.KeyID) (trust.Secret, bool)
	// Claims is a callback that returns the identity that this node presents in each handshake.
	Claims func() Claims
	// Authorize returns an error if a peer must be rejected. It runs at both ends of every connection, and again in Reauthorize.
	Authorize func(Peer) error
	// Serve maps connection kinds to their handlers. Use Port.Listener to accept connections of a kind that has no handler.
	Serve map[Kind]Handler
	Log   *slog.Logger
}
