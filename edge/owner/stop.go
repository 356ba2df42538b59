package owner

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/trunkline-edge/trunkline/internal/chans"
	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/tunnel"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file prepares the stop of a backend. It implements tunnel.FinishSink.

const (
	// idleMoveInterval is how often the idle rooms leave a stopping backend. A stop without slow requests ends before the first time.
	idleMoveInterval = time.Second
	// idleMoves is the number of such rooms that move at a time.
	idleMoves = 32
)

// SetFinishTime sets the time that the backend's requests get before a move or its stop.
func (t *Tunnel) SetFinishTime(d time.Duration) { t.finishTime.Store(int64(d)) }

func (t *Tunnel) stopTime() StopTime {
	return StopWithin(cmp.Or(time.Duration(t.finishTime.Load()), tunnel.DefaultFinishTime))
}

// PrepareStop lets the backend's requests finish, and then calls done. Later requests wait for their room's next backend.
func (t *Tunnel) PrepareStop(done func()) {
	if t.stopping.Swap(true) {
		return
	}
	s := &backendStop{tunnel: t, requests: t.finisher()}
	s.requests.isLastBackend = func(h *HostedRoom) bool { return s.successor(h) == 0 }
	t.env.Go(func(ctx context.Context) {
		defer done()
		s.run(ctx)
	})
}

// backendStop is the node's part in the stop of a backend.
type backendStop struct {
	tunnel   *Tunnel
	requests finisher
}

func (s *backendStop) run(ctx context.Context) {
	waiting, finished := context.WithCancel(ctx)
	defer finished()
	s.tunnel.env.Go(func(context.Context) {
		defer finished()
		s.requests.finish(waiting, s.tunnel.stopTime())
	})
	tried := make(map[*HostedRoom]bool)
	for lastSerial := s.requests.lastSerial; chans.Sleep(waiting, idleMoveInterval); lastSerial = s.tunnel.owner.lastSerial.Load() {
		s.moveIdleRooms(waiting, lastSerial, tried)
	}
	s.tunnel.awaitTails(ctx)
}

// moveIdleRooms moves the rooms whose requests up to lastSerial have finished, so that they need not wait for other rooms.
// A room that stays leaves with the backend's exit.
func (s *backendStop) moveIdleRooms(ctx context.Context, lastSerial uint64, tried map[*HostedRoom]bool) {
	t, o := s.tunnel, s.tunnel.owner
	// Without a leader, a move would pause the room and then fail.
	if o.RoomsEnd(t.backend.App) || o.env.Table.Level() < placement.TransferLevel || o.env.Placer.Barrier(ctx) != nil {
		return
	}
	isSlow := func(m *HostedSession) bool {
		r := openRequest{kind: s.requests.kindOf(m), isEarly: m.serial <= s.requests.lastSerial}
		return m.serial <= lastSerial && r.hasWholeTime()
	}
	var moves errgroup.Group
	moves.SetLimit(idleMoves)
	for _, h := range t.backend.allRooms() {
		row := t.row(h.room.ID)
		if ctx.Err() != nil || tried[h] || row.Pending || row.Tentative || slices.ContainsFunc(h.openRequests(), isSlow) {
			continue
		}
		q := MoveRequest{Key: h.room.Key, Epoch: h.epoch, To: s.successor(h), Cause: "drain", DiscardState: !t.HasStore()}
		if q.To != 0 {
			tried[h] = true
			moves.Go(func() error { return try(o.env, func() error { return o.Move(ctx, q, o.Targets.HandOver) }) })
		}
	}
	if err := moves.Wait(); err != nil && ctx.Err() == nil {
		t.backend.logger().Info("a room stays on a stopping backend until its exit", "err", err)
	}
}

// successor returns a backend that can take the room, or 0.
func (s *backendStop) successor(h *HostedRoom) wire.BackendID {
	if h.owner.Targets == nil {
		return 0
	}
	return h.owner.Targets.HealthyTarget(h.room.Key, nil)
}
