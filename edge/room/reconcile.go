package room

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/internal/delivery"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file keeps a room's sessions connected to a backend. Its functions stand in the order of a failover: the room drops its
// path, is placed again, opens a new path, reopens each session and resends the messages in flight.

// reconcile takes one step toward making the room match the table and the backend's tunnel, and reports whether there was one.
//
// The outcome depends only on the current state, so events may arrive late, twice or in any order.
func (r *Room) reconcile() (stepped bool) {
	if r.removed {
		return false
	}
	row := r.registry.Row(r.Key)
	dropped := r.dropEnded(row)
	if dropped {
		return true
	}
	ready := r.path != nil && r.path.Ready()
	if ready {
		ready = r.checkPermit()
	}
	expired := r.limitHold(ready)
	if expired {
		return true
	}
	switch {
	case r.path == nil && r.HasClients() && !r.frozen:
		return r.findBackend(row)
	case r.subscribed:
		r.setSubscribed(false)
	case ready && len(r.joining) > 0:
		r.admitNext(row)
	case !r.HasClients() && r.Hosted == nil && !r.placing && !r.frozen && !r.lingers:
		r.registry.remove(r, row)
	default:
		return false
	}
	return true
}

func (r *Room) reconcileFully() {
	for stepped := true; stepped; {
		stepped = r.reconcile()
	}
}

// dropEnded is the step of reconcile that lets go of what is stale or unused: the hosted room, the path, the backend's previous
// tunnel, and the sessions that end with their backend.
func (r *Room) dropEnded(row Row) (stepped bool) {
	staleHosted := r.Hosted != nil && r.Hosted.Stale(row)
	stalePath := r.path != nil && r.path.Stale(row)
	sessionsLackPath := r.path == nil && len(r.sessions) > 0
	switch {
	case (staleHosted || stalePath) && !r.subscribed: // first, so that the room still sees backend changes afterward
		r.setSubscribed(true)
	case staleHosted || r.Hosted != nil && r.Hosted.Idle():
		r.Hosted.End()
	case stalePath || r.path != nil && !r.HasClients() && !r.pathLingers(row):
		r.gracefulShutdown = r.path.ShuttingDown()
		r.path.Close()
		r.path = nil
	case r.Hosted != nil && r.Hosted.TunnelChanged():
		r.Hosted.SwitchTunnel()
	case sessionsLackPath && r.endedWithBackend():
		r.closeSessions(Refusal(wire.CodeRoomNotFound))
	case sessionsLackPath && r.backendEnded():
		return r.closeReconnectingClients()
	default:
		return false
	}
	return true
}

// findBackend is the step of reconcile for a room that has clients and no path. It tries to open one again after the room has
// subscribed, in case a backend attached just before the subscription.
func (r *Room) findBackend(row Row) (stepped bool) {
	opened := r.tryOpenPath(row)
	if opened {
		return true
	}
	switch {
	case !r.subscribed:
		r.setSubscribed(true)
	case !row.Placed() && r.hasOnlyNeedlessWakes():
		r.CloseAll(Refusal(wire.CodeRoomNotFound))
	case !row.Placed() && !r.placing && !r.placeTried:
		r.startPlacement(r.placeRequest())
	default:
		return false
	}
	return true
}

// endedWithBackend reports whether the backend of the room's sessions has ended, in an app whose rooms end with their backend.
func (r *Room) endedWithBackend() bool {
	app, _ := r.env.Table.App(r.App)
	return app.Settings.RoomsEndWithBackend && r.backendEnded()
}

// backendEnded reports whether the backend of the room's last path is gone for good.
func (r *Room) backendEnded() bool {
	_, live := r.env.LiveBackend(r.row.Backend)
	return !live || r.gracefulShutdown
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
func (r *Room) startPlacement(q placement.PlaceRequest) {
	r.placing, r.placeTried = true, true
	slots := r.registry.placementSlots(r.App)
	r.env.Go(func(ctx context.Context) {
		again, refusal := false, Refusal(wire.CodeInternal) // these values apply if r.place panics
		defer r.Update(func() {
			r.placing = false
			if again {
				r.placeTried = false
			}
			if refusal != nil && r.path == nil {
				r.CloseAll(refusal)
			}
		})
		r.env.CallWithRecover(func() { again, refusal = r.place(ctx, slots, q) })
	})
}

// place asks the cluster to assign the room to a backend. The caller must not hold the room's lock. If again is true, the
// room may ask again at once. A result of (false, nil) means that the clients keep waiting for a backend.
func (r *Room) place(ctx context.Context, slots chan struct{}, q placement.PlaceRequest) (again bool, refusal *client.Refusal) {
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return false, nil
	}
	_, err := r.env.Placer.Place(ctx, q)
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
		return chans.Sleep(ctx, maxBackoff/2+rand.N(maxBackoff/2)), nil
	}
	return false, Refusal(wire.CodeInternal)
}

// tryOpenPath opens a path to the backend in row and moves the sessions to it. It returns false if no path is available yet.
func (r *Room) tryOpenPath(row Row) bool {
	allowed := r.backoff.Allows(row == r.row, time.Now())
	if !allowed || !row.Placed() || row.Pending {
		return false
	}
	r.path = r.registry.backends.Path(r, row)
	if r.path == nil {
		return false
	}
	previous := r.row
	r.row = row
	r.stuckSince = time.Time{}
	for _, s := range slices.Clone(r.sessions) {
		if refusal := s.checkBackend(row); refusal != nil {
			s.Close(refusal.Code, refusal.Reason)
		} else if s.agent.isUpgrading() {
			s.reopenUpgrade()
		} else {
			s.reopen(previous)
		}
	}
	for _, q := range slices.Clone(r.requests) {
		q.reopen(row)
	}
	return true
}

// BackOff delays the next try to open a path, with exponential backoff. A change of the room's row cancels the delay.
func (r *Room) BackOff() { r.backoff.Extend(time.Now()) }

// reopenUpgrade opens a session that awaits its response head as a new one, if it may still wait.
func (s *Session) reopenUpgrade() {
	s.Interrupted()
	if s.closeReason == nil {
		s.startOver()
		s.open(nil)
	}
}

// reopen moves the session to the room's new path. previous is the table row for which the old path was opened.
func (s *Session) reopen(previous Row) {
	r, fate := s.room, delivery.Repeatable
	moved := previous.Epoch != r.row.Epoch
	if !previous.acks() {
		fate = delivery.Written
	} else if moved && s.agent != nil && (s.toClient.WasUnreachable() || !s.agent.leftCleanly(r, previous)) {
		fate = delivery.Unrepeatable
	}
	if s.applyToBackend(s.toBackend.Settle(fate)); s.closeReason != nil {
		return
	}
	if moved && !r.gracefulShutdown {
		if _, live := r.env.LiveBackend(previous.Backend); !live { // a live backend has released the room, and has not crashed
			s.noteCrash(previous)
		}
	}
	if s.applyCrashes(); s.closeReason == nil {
		s.applyToBackend(s.toBackend.Retry())
	}
	if s.applyToClient(s.toClient.Reopen(r.row.backendKind(), moved)); s.closeReason != nil {
		return
	}
	s.Info.Resumed = !(moved && s.agent != nil && s.isUntouched())
	if old := s.channel; moved {
		old.Close(wire.CodeGoingAway)
		s.open(nil)
	} else {
		s.open(old)
		old.Discard()
	}
}

func (s *Session) open(previous Channel) {
	s.accepted = false
	if s.agent != nil {
		s.agent.meet(s.room)
	}
	s.openChannel(s, s.toBackend.Next(), previous)
	s.tellRoundTrip()
}

// applyToBackend carries out a decision about the client's messages.
func (s *Session) applyToBackend(d delivery.Decision) {
	switch {
	case d.Action == delivery.Resend && s.usesSDK:
		s.out.Repeat(d.From)
		s.room.FlushLater(s.out)
	case d.Action == delivery.Resend:
		s.startResend(d.From)
	case d.Action == delivery.Gap:
		s.out.Lost(d.From, d.To)
		s.room.FlushLater(s.out)
	case d.Action == delivery.Close:
		s.closeUndelivered()
	}
}

// applyToClient carries out a decision about the backend's messages.
func (s *Session) applyToClient(d delivery.Decision) {
	switch d.Action {
	case delivery.Resend:
		s.channel.Repeat(d.From)
		s.room.env.Stats.ResentToClients.Add(d.To - d.From)
	case delivery.Gap:
		s.out.Gap(d.From, d.To)
		s.room.FlushLater(s.out)
	case delivery.Close:
		s.closeUndelivered()
	}
}

func (s *Session) closeUndelivered() { s.Close(wire.CodeUndelivered, wire.CodeUndelivered.Reason()) }

// startResend resends the kept messages in the background, starting at first. It closes the session if one of them is missing.
func (s *Session) startResend(first uint64) {
	k, ok := s.kept, false
	if k.queue, ok = k.copyFrom(first); !ok {
		s.closeUndelivered()
		return
	}
	s.room.env.Stats.ResentToBackends.Add(uint64(len(k.queue)))
	if k.finished != nil {
		return
	}
	k.finished = make(chan struct{})
	if s.wake != nil {
		close(s.wake) // a blocked reader now waits for k.finished, which leaves the next channel to resend
		s.wake = nil
	}
	s.room.env.Go(s.resend)
}

// resend sends the queued messages to the backend, with the same backpressure as Down.
func (s *Session) resend(ctx context.Context) {
	for a := new(SendState); ctx.Err() == nil; {
		conn, finished := s.resendNext(a)
		switch {
		case finished:
			return
		case conn != nil:
			conn.Flush()
			*a = SendState{}
		case a.Refusal != nil:
			s.room.Update(func() { s.close(a.Refusal) })
		default:
			s.waitToRetry(a, false)
		}
	}
}

// resendNext makes one attempt to send the first queued message. After a send, it returns the connection to flush.
func (s *Session) resendNext(a *SendState) (conn Flusher, finished bool) {
	s.room.Lock()
	defer s.room.Unlock()
	k := s.kept
	if len(k.queue) == 0 || s.closeReason != nil || s.agent.isCloseWithoutAgent(k.queue[0]) {
		close(k.finished)
		k.queue, k.finished = nil, nil
		return nil, true
	}
	downlink := s.channel.Downlink()
	if a.Space = s.room.permit.Expired(); a.Space != nil || !s.send(downlink, k.queue[0], a) {
		s.prepareWait(a)
		return nil, false
	}
	if k.queue = k.queue[1:]; downlink.NoAcks {
		k.dropThrough(s.toBackend.Next() - 1)
	}
	return downlink.Conn, false
}

// Sequence is called with next, the number of the channel's next message. The backend can resend from first.
func (s *Session) Sequence(next, first uint64) {
	loss, then := s.toClient.Sequence(next, first)
	s.applyToClient(loss)
	s.applyToClient(then)
}
