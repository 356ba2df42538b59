package edge

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/edge/entrance"
	"github.com/trunkline-edge/trunkline/edge/owner"
	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/wire"
)

// SetDraining makes the router reject or accept new clients, rooms and tunnels. Existing ones are unaffected.
func (r *Router) SetDraining(draining bool) { r.env.Draining.Store(draining) }

// AttachedBackend describes a backend with a tunnel to this node: its ID, and whether it keeps the tunnel while it moves to another node.
type AttachedBackend struct {
	ID          wire.BackendID
	CanRedirect bool // the backend keeps its tunnel until another node has accepted it
}

// AttachedBackends returns the backends with a tunnel to this node, oldest first.
func (r *Router) AttachedBackends() (list []AttachedBackend) {
	for _, t := range r.owner.Tunnels() {
		list = append(list, AttachedBackend{t.Backend, t.CanRedirect()})
	}
	slices.SortFunc(list, func(a, b AttachedBackend) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// RedirectTunnel sends a backend to another node, and waits until its tunnel has ended or ctx is done. Unless how.Force is set, it does
// nothing for a backend that cannot keep its tunnel until another node has accepted it.
func (r *Router) RedirectTunnel(ctx context.Context, id wire.BackendID, how owner.Redirection) {
	if t := r.owner.Tunnel(id); t != nil {
		t.Redirect(ctx, how)
	}
}

// Drain is the last step of a shutdown. It rejects new clients and tunnels, sends GoAway to the remaining native backends, and closes all
// remaining sessions at once with CodeRestart, so that they connect elsewhere. It does not wait for them.
func (r *Router) Drain() {
	r.env.Draining.Store(true)
	r.env.Stopping.Store(true)
	r.sendAllElsewhere()
}

func (r *Router) sendAllElsewhere() {
	for _, conn := range r.owner.Conns() {
		conn.GoAway()
	}
	for _, rm := range r.rooms.All() {
		rm.Update(func() { rm.CloseAll(refusalDraining) })
	}
}

// DetachBackends sends native backends and clients to other nodes. If the node has backends, it then waits until the leases that it has
// granted them have expired, for at most Config.Grace. The node must have given up its own lease, and left is the time that remained of it.
func (r *Router) DetachBackends(ctx context.Context, left time.Duration) {
	r.sendAllElsewhere()
	if len(r.owner.Backends()) > 0 { // includes backends with a broken tunnel, which may not have noticed yet
		chans.Sleep(ctx, min(r.env.Config.Grace, left*11/10))
	}
}

// Ready returns an error if the node is draining.
func (r *Router) Ready() error {
	if r.env.Draining.Load() {
		return errDraining
	}
	return nil
}

var (
	errDraining     = errors.New("the node is draining")
	refusalDraining = &entrance.Refusal{Code: wire.CodeRestart, Reason: "node is going away, reconnect"}
)
