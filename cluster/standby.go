package cluster

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/trunkline-edge/trunkline/internal/base/chans"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// standbyDelay is how long an app must have had no open backend before its standby backends get all its rooms. It outlasts a restart,
// which must not hand the rooms to a release that is untested or has failed.
const standbyDelay = 10 * time.Second

// standbyTimer tracks, on the leader, since when each app has had only standby backends. It is safe for concurrent use.
type standbyTimer struct {
	since atomic.Pointer[map[wire.AppID]time.Time] // each map is immutable
}

// run observes the table every second until ctx ends. A new term restarts the delay.
func (s *standbyTimer) run(ctx context.Context, table *placement.Table, now func() time.Time) {
	defer s.since.Store(nil)
	for tick := time.Tick(time.Second); chans.Wait(ctx, tick); {
		s.observe(table.AllBackends(), now())
	}
}

func (s *standbyTimer) observe(backends []placement.Backend, now time.Time) {
	next := map[wire.AppID]time.Time{}
	for _, b := range backends {
		if b.Standby && !b.Gone {
			next[b.App] = s.start(b.App, now)
		}
	}
	for _, b := range backends {
		if !b.Draining && !b.Gone {
			delete(next, b.App)
		}
	}
	s.since.Store(&next)
}

func (s *standbyTimer) start(app wire.AppID, now time.Time) time.Time {
	if since := s.since.Load(); since != nil && !(*since)[app].IsZero() {
		return (*since)[app]
	}
	return now
}

// allows reports whether an app's standby backends may get the rooms that its open backends, if any, cannot serve.
func (s *standbyTimer) allows(app wire.AppID, backends Candidates, now time.Time) bool {
	hasOpen := slices.ContainsFunc(backends, func(c placement.Candidate) bool { return !c.Draining })
	return hasOpen || now.Sub(s.start(app, now)) >= standbyDelay
}

// SetRoles commits a rollout's change to the roles of an app's backends. It returns placement.ErrStale if another rollout has taken over.
func (p *Proposer) SetRoles(ctx context.Context, cmd *placement.SetRoles) error {
	return wrapf(outcomeError(p.commitOnce(ctx, cmd)), "change the roles of backends")
}

// PrepareBackends commits the names under which an app's backends register drained or on standby.
func (p *Proposer) PrepareBackends(ctx context.Context, cmd *placement.PrepareBackends) error {
	return wrapf(outcomeError(p.commitOnce(ctx, cmd)), "prepare backends")
}
