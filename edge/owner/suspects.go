package owner

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/internal/delivery"
)

// This file is the owner node's part in the rules of edge/room/crashes.go, for backends that cannot be traced.

const (
	// departedTTL is how long the messages of a closed session count as in flight. Their acknowledgements no longer arrive.
	departedTTL = 30 * time.Second
	maxDeparted = 10_000
)

// inFlight returns the session's unacknowledged messages. The range is empty if First exceeds Last.
func (s *HostedSession) inFlight() room.InFlight {
	first, _ := s.toBackend.InFlight()
	return room.InFlight{Sender: room.SenderOf(s.info), Epoch: s.hosted.epoch, First: first, Last: s.toBackend.Next() - 1}
}

// merge combines the ranges of two sessions of one client. An old that is zero or from another epoch has no effect.
func merge(old, f room.InFlight) room.InFlight {
	if old.Epoch == f.Epoch {
		f.First = max(f.First, old.First)
		f.Last = max(f.Last, old.Last)
	}
	return f
}

// noteDeparture keeps the unacknowledged messages of a session that closes, because its client may resend them.
func (s *HostedSession) noteDeparture() {
	if _, count := s.toBackend.InFlight(); count > 0 {
		f := s.inFlight()
		departed := &s.hosted.backend.departed
		earlier := departed.Take(f.Sender)
		departed.Add(f.Sender, merge(earlier, f), departedTTL)
	}
}

// reportInFlight tells all nodes which messages count as in flight on a tunnel that has ended. An empty report keeps the clients'
// nodes from counting the crash themselves.
func (t *Tunnel) reportInFlight() {
	var report []room.InFlight
	if !t.tracer.isOn() && !t.isolation.GaveUp() && !t.env.Config.NameCrashesOnly {
		report = t.unacknowledged()
	}
	t.owner.rooms.InFlight.Add(t.backend.App, t.Backend, report)
	t.owner.Remote.AnnounceInFlight(t.backend.App, t.Backend, report)
}

func (t *Tunnel) unacknowledged() (report []room.InFlight) {
	b := t.backend
	all := b.departed.TakeAll()
	for _, h := range b.allRooms() {
		h.room.Lock()
		for _, s := range h.sessions {
			if h.tunnel == t && s.state == sessionOpen {
				f := s.inFlight()
				all[f.Sender] = merge(all[f.Sender], f)
			}
		}
		h.room.Unlock()
	}
	for _, f := range all {
		if f.First <= f.Last {
			report = append(report, f)
		}
	}
	return report
}

// A turn is the wait of one suspect message for the tunnel's isolation semaphore.
type turn struct {
	seq   uint64
	ready chan struct{}
}

// AwaitTurn returns nil if a peer's message may be sent now. Otherwise the message is suspect, and the caller must call AwaitTurn
// again when the channel is closed. Each node isolates only its own clients, so the owner node isolates them from each other.
func (s *HostedSession) AwaitTurn(seq uint64) <-chan struct{} {
	if s.toBackend.Offer(seq) != delivery.Isolate || s.Downlink() == nil {
		return nil
	}
	if s.turn == nil || s.turn.seq != seq {
		s.turn = &turn{seq, make(chan struct{})}
		t := s.hosted.tunnel
		ready := s.turn.ready
		t.env.Go(func(ctx context.Context) {
			defer close(ready)
			select {
			case t.isolation.Turn <- struct{}{}:
				s.isolation.Begin(t.isolation)
			case <-time.After(t.env.Config.Hold):
			case <-t.ended:
			case <-ctx.Done():
			}
		})
	}
	select {
	case <-s.turn.ready:
		return nil
	default:
		return s.turn.ready
	}
}
