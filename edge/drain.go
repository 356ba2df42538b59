package edge

import (
	"cmp"
	"context"
	"slices"

	"github.com/trunkline-edge/trunkline/edge/owner"
	"github.com/trunkline-edge/trunkline/wire"
)

// SetDraining makes the router reject or accept new clients, rooms and tunnels. Existing ones are unaffected.
func (r *Router) SetDraining(draining bool) { r.env.Draining.Store(draining) }

// AttachedBackend is a backend with a tunnel to this node.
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

// RedirectTunnel sends a backend to another node, and waits until its tunnel has ended or ctx is done. Without how.Force,
// it skips a backend without CanRedirect.
func (r *Router) RedirectTunnel(ctx context.Context, id wire.BackendID, how owner.Redirection) {
	if t := r.owner.Tunnel(id); t != nil {
		t.Redirect(ctx, how)
	}
}
