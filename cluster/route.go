package cluster

import (
	"context"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// PutRoute creates or replaces a host name's route, which the caller has checked with package hostroute. It returns placement.ErrNoApp if
// the table lacks the app, placement.ErrStale if the route conflicts with another, and placement.ErrFull at [placement.MaxRoutes].
func (p *Proposer) PutRoute(ctx context.Context, route placement.Route) error {
	return wrapf(outcomeError(p.commitOnce(ctx, &placement.PutRoute{Route: route})), "set route %s", route.Host)
}

// DeleteRoute removes an app's route for a host name from the table. It returns placement.ErrStale if the app has no such route.
func (p *Proposer) DeleteRoute(ctx context.Context, app wire.AppID, host string) error {
	return wrapf(outcomeError(p.commitOnce(ctx, &placement.DeleteRoute{App: app, Host: host})), "delete route %s", host)
}
