package room

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/internal/sleep"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

const (
	minBackoff = 20 * time.Millisecond
	maxBackoff = time.Second
)

// reconcile takes one step toward making the room match the table and the backend's tunnel. Callers repeat it until it
// returns false.
//
// The outcome depends only on the current state, so events may arrive late, twice or in any order.
func (r *Room) reconcile() bool {
	row := r.registry.Row(r.Key)
	staleHost := r.Host != nil && r.Host.Stale(row)
	staleRoute := r.route != nil && r.route.Stale(row)
	ready := r.route != nil && r.route.Ready() && r.hasPermit()
	unbound := r.route == nil && r.HasClients() && !r.frozen
	held := len(r.sessions) > 0 && !ready

	switch {
	case r.removed:
		return false

	// Drop the route or host if it is stale or unused. Subscribe first, so that the room still sees backend changes
	// afterward.
	case (staleHost || staleRoute) && !r.subscribed:
		r.setSubscribed(true)
	case staleHost || r.Host != nil && r.Host.Idle():
		r.Host.End()
	case staleRoute || r.route != nil && !r.HasClients():
		r.gracefulShutdown = r.route.ShuttingDown()
		r.route.Close()
		r.route = nil

	case r.Host != nil && r.Host.TunnelChanged():
		r.Host.SwitchTunnel()

	case r.route == nil && len(r.sessions) > 0 && r.endedWithBackend():
		r.closeSessions(Refusal(wire.CodeRoomNotFound))
	case r.route == nil && len(r.sessions) > 0 && r.backendEnded() && r.closeReconnectingClients():

	// Limit how long sessions wait for a backend.
	case held && r.heldSince.IsZero():
		r.heldSince = r.holdStart()
	case held && time.Since(r.heldSince) >= r.env.Config.Hold:
		r.expireHold()
	case !held && !r.heldSince.IsZero():
		r.endHold()

	// Find a backend. tryOpenRoute runs again after the room subscribes, in case a backend attached just before the
	// subscription.
	case unbound && r.tryOpenRoute(row):
	case unbound != r.subscribed:
		r.setSubscribed(unbound)
	case unbound && !row.Placed() && !r.placing && !r.placeTried:
		r.startPlacement(r.versionToPlace(row))

	case ready && len(r.joining) > 0:
		r.admitNext(row)
	case !r.HasClients() && r.Host == nil && !r.placing && !r.frozen:
		r.resetTimer()
		r.registry.remove(r, row)
	default:
		r.resetTimer()
		return false
	}
	return true
}

// endedWithBackend reports whether the backend of the room's sessions has ended, in an app whose rooms end with their backend.
func (r *Room) endedWithBackend() bool {
	app, _ := r.env.Table.App(r.App)
	return app.Settings.RoomsEndWithBackend && r.backendEnded()
}

// backendEnded reports whether the backend of the room's last route is gone for good.
func (r *Room) backendEnded() bool {
	_, live := r.env.LiveBackend(r.row.Backend)
	return !live || r.gracefulShutdown
}

// tryOpenRoute opens a route to the backend in row and moves the sessions to it. It returns false if no route is available yet.
func (r *Room) tryOpenRoute(row Row) bool {
	r.backingOff = row == r.row && time.Now().Before(r.retryAt)
	if !row.Placed() || row.Pending || r.backingOff {
		return false
	}
	if r.route = r.registry.backends.Route(r, row); r.route == nil {
		return false
	}
	previous := r.row
	r.row, r.stuckSince = row, time.Time{}
	for _, s := range slices.Clone(r.sessions) {
		if refusal := s.checkVersion(row); refusal != nil {
			s.Close(refusal.Code, refusal.Reason)
		} else {
			s.reopen(previous)
		}
	}
	return true
}

// BackOff delays the next attempt to open a route, with exponential backoff. A change of the room's row cancels the delay.
func (r *Room) BackOff() {
	if time.Since(r.retryAt) > maxBackoff {
		r.backoff = minBackoff
	} else {
		r.backoff = min(2*r.backoff, maxBackoff)
	}
	r.retryAt = time.Now().Add(r.backoff)
}

func (r *Room) setSubscribed(on bool) {
	r.subscribed, r.placeTried = on, false
	if on {
		r.registry.Subscribe(r.App, r)
	} else {
		r.registry.Unsubscribe(r.App, r)
	}
}

// BackendsChanged implements Subscriber. It locks the room.
func (r *Room) BackendsChanged() {
	r.Update(func() { r.placeTried = false })
}

// startPlacement asks the cluster for a backend in the background.
func (r *Room) startPlacement(version string) {
	r.placing, r.placeTried = true, true
	slots := r.registry.placementSlots(r.App)
	r.env.Go(func(ctx context.Context) {
		again, refusal := false, Refusal(wire.CodeInternal) // these values apply if r.place panics
		defer r.Update(func() {
			r.placing = false
			if again {
				r.placeTried = false
			}
			if refusal != nil && r.route == nil {
				r.CloseAll(refusal)
			}
		})
		r.env.CallWithRecover(func() { again, refusal = r.place(ctx, slots, version) })
	})
}

// place asks the cluster to assign the room to a backend. The caller must not hold the room's lock. If again is true, the
// room may ask again at once. A result of (false, nil) means that the clients keep waiting for a backend.
func (r *Room) place(ctx context.Context, slots chan struct{}, version string) (again bool, refusal *client.Refusal) {
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return false, nil
	}
	_, err := r.env.Placer.Place(ctx, placement.PlaceRequest{App: r.App, Room: r.ID, Region: r.env.Config.Region, Version: version, KeepRemoved: true})
	switch {
	case err == nil:
		r.env.Stats.Placements.Add(1)
		return true, nil // the chosen backend may already be gone
	case errors.Is(err, placement.ErrNoBackend) || ctx.Err() != nil:
		return false, nil
	case errors.Is(err, placement.ErrTooManyRooms):
		return false, &client.Refusal{Code: wire.CodeTryLater, Reason: "the app has reached its room limit"}
	}
	r.env.Stats.ProposalsFailed.Add(1)
	if r.env.MayLog("place", r.App.String()) {
		r.env.Log.Error("placing a room failed", "app", r.App.String(), "room", r.ID.String(), "err", err)
	}
	if _, sessions := r.NameAndSessions(); sessions > 0 { // the hold limits the retries
		return sleep.For(ctx, maxBackoff), nil
	}
	return false, Refusal(wire.CodeInternal)
}

// holdStart returns the start of a new hold. A route to a peer stays ready while its backend is detached, so the sessions may
// have waited long before that backend is gone. They still get one grace period, in which the room can be placed again.
func (r *Room) holdStart() time.Time {
	if r.route == nil && r.pause.held && r.backendEnded() {
		return time.Now().Add(-min(time.Since(r.pause.since), max(r.env.Config.Hold-r.env.Config.Grace, 0)))
	}
	return time.Now()
}

func (r *Room) expireHold() {
	r.env.Stats.HoldsExpired.Add(1)
	if !r.env.Lease.Held() {
		r.closeSessions(refusalNoLease)
		return
	}
	r.registry.NoteRejection(r.App)
	if r.env.MayLog("hold", r.App.String()) {
		r.AfterUnlock(func() {
			r.env.Log.Warn("disconnecting clients: no backend was reachable within --hold; check 'trunkline backends' for absent or draining backends",
				"app", r.App.String(), "hold", r.env.Config.Hold)
		})
	}
	r.closeSessions(Refusal(wire.CodeNoBackend))
}

func (r *Room) endHold() {
	if len(r.sessions) > 0 {
		r.pause.regained = true
		r.pause.unreachable += time.Since(r.heldSince)
	}
	r.heldSince = time.Time{}
}

// resetTimer schedules an Update for when the backoff or Config.Hold expires, whichever comes first.
func (r *Room) resetTimer() {
	if r.timer != nil {
		r.timer.Stop()
		r.timer = nil
	}
	var next time.Time
	if !r.heldSince.IsZero() {
		next = r.heldSince.Add(r.env.Config.Hold)
	}
	if r.subscribed && r.backingOff && (next.IsZero() || r.retryAt.Before(next)) {
		next = r.retryAt
	}
	if !next.IsZero() {
		r.timer = time.AfterFunc(time.Until(next), func() {
			r.env.Go(func(context.Context) { r.Update(nil) })
		})
	}
}
