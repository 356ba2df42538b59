package room

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file tells a room's clients why the room waits. It runs after Room.Update, and never for a single message.

// WaitNoticeDelay is how long a room waits before its clients learn the reason, or a new reason.
const WaitNoticeDelay = 500 * time.Millisecond

type waitNotice struct {
	told  wire.WaitReason
	timer *time.Timer // runs while the room waits for another reason than told
}

// reportWait reports the end of a wait at once, and a reason after WaitNoticeDelay. It must follow measurePause.
func (r *Room) reportWait() {
	n := &r.notice
	switch reason := r.waitReason(); {
	case reason == n.told || reason == wire.NotWaiting:
		if n.timer != nil {
			n.timer.Stop()
			n.timer = nil
		}
		r.tellWait(reason)
	case n.timer == nil:
		var timer *time.Timer
		timer = time.AfterFunc(WaitNoticeDelay, func() {
			r.env.Go(func(context.Context) {
				r.env.Slots.Pass()
				r.Update(func() {
					if n.timer == timer {
						n.timer = nil
						r.tellWait(r.waitReason())
					}
				})
			})
		})
		n.timer = timer
	}
}

func (r *Room) tellWait(reason wire.WaitReason) {
	if r.notice.told != reason {
		r.notice.told = reason
		for _, s := range r.sessions {
			s.tellWait()
		}
	}
}

func (s *Session) tellWait() {
	if out, ok := s.out.(client.WaitReporter); ok && out.ReportWait(s.room.notice.told) {
		s.room.FlushLater(s.out)
	}
}

// waitReason returns why the room's sessions wait. Like measurePause, it lets the first session stand for all.
func (r *Room) waitReason() wire.WaitReason {
	if len(r.sessions) == 0 {
		return wire.NotWaiting
	}
	if !r.hasPermit() {
		return wire.WaitNoQuorum
	}
	if r.path != nil {
		if reason := r.path.WaitReason(); reason != wire.NotWaiting {
			return reason
		}
	}
	if r.pause.since.IsZero() {
		return wire.NotWaiting
	}
	switch s, row := r.sessions[0], r.registry.Row(r.Key); {
	case !row.Placed():
		return wire.WaitNoBackend
	case r.pause.epoch != 0 && row.Epoch != r.pause.epoch:
		return wire.WaitMoving
	case r.path == nil && row.Node != r.env.Node:
		return wire.WaitNoLink
	case s.accepted: // the owner node slows this one session down
		return wire.NotWaiting
	case !s.everAccepted:
		return wire.WaitLoading
	}
	return wire.WaitNoBackend
}

// ToldWait returns the reason to wait that this node's clients have learned, or wire.NotWaiting if r is nil. The caller must not hold
// the room's lock.
func (r *Room) ToldWait() wire.WaitReason {
	if r == nil {
		return wire.NotWaiting
	}
	r.Lock()
	defer r.Unlock()
	return r.notice.told
}
