package cluster

import (
	"context"
	"net"
	"time"

	"github.com/trunkline-edge/trunkline/cluster/peers"
	"github.com/trunkline-edge/trunkline/cluster/rpc"
	"github.com/trunkline-edge/trunkline/cluster/trust"
	"github.com/trunkline-edge/trunkline/wire"
)

// Call is peers.Call for a raw method.
func (n *Node) Call(ctx context.Context, to wire.LeaseID, method rpc.Raw, body []byte) ([]byte, error) {
	return peers.Call(ctx, n.peers, to, method, body)
}

// Invite is Invites.Create.
func (n *Node) Invite(ctx context.Context, ttl time.Duration) (*trust.Invite, time.Time, error) {
	return n.Invites.Create(ctx, ttl)
}

// KeyStatus is Rotation.Status.
func (n *Node) KeyStatus(ctx context.Context) ([]KeyState, error) { return n.Rotation.Status(ctx) }

// KeyAdd is Rotation.Add.
func (n *Node) KeyAdd(ctx context.Context, s *trust.Secret) (trust.KeyID, error) {
	return n.Rotation.Add(ctx, s)
}

// KeyUse is Rotation.Use.
func (n *Node) KeyUse(ctx context.Context, id trust.KeyID) error { return n.Rotation.Use(ctx, id) }

// KeyDrop is Rotation.Drop.
func (n *Node) KeyDrop(ctx context.Context, id trust.KeyID) error { return n.Rotation.Drop(ctx, id) }

// DialLink is Links.Dial.
func (n *Node) DialLink(ctx context.Context, to wire.LeaseID) (net.Conn, error) {
	return n.Links.Dial(ctx, to)
}

// Relay is Links.Relay.
func (n *Node) Relay(to wire.LeaseID) (string, time.Time) { return n.Links.Relay(to) }

// Load is Loads.Of.
func (n *Node) Load(id wire.BackendID) (uint32, uint64, bool) { return n.Loads.Of(id) }
