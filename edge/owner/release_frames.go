package owner

import (
	"context"

	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

// RoomReleased removes the row of a room that the backend has unloaded. If the room still has sessions, it is placed again.
// During a move, Owner.Move reassigns the row instead, and the room's reminder stays as it is.
func (t *Tunnel) RoomReleased(id wire.RoomID, epoch wire.Epoch) {
	rest := t.takeRest(id, epoch)
	switch row := t.row(id); {
	case row.Backend != t.Backend || epoch < row.Epoch:
		t.untaint(id, row)
		t.Disown(id, epoch)
	case epoch > row.Epoch:
		t.env.Stats.DroppedStaleEpoch.Add(1)
	case t.endSave(id, epoch, (*HostedRoom).releaseForMove):
	case row.Pending:
		t.owner.proposeOnce(proposal{command: "release", key: t.key(id), epoch: epoch}, func(ctx context.Context) error {
			t.releaseOnceConfirmed(ctx, id, epoch, rest)
			return nil
		})
	default:
		t.owner.rooms.Update(t.key(id), func(r *room.Room) { t.startRelease(r, epoch, rest) })
	}
}

// releaseOnceConfirmed waits until the creation of a room has a result. An earlier release would make that creation fail.
func (t *Tunnel) releaseOnceConfirmed(ctx context.Context, id wire.RoomID, epoch wire.Epoch, rest *int64) {
	for {
		changed := t.env.Table.Changed()
		switch row := t.row(id); {
		case !row.Assigns(t.Backend, epoch):
			t.Disown(id, epoch)
			return
		case !row.Pending:
			t.owner.rooms.Update(t.key(id), func(r *room.Room) { t.startRelease(r, epoch, rest) })
			return
		}
		select {
		case <-changed:
		case <-t.ended:
			return
		case <-ctx.Done():
			return
		}
	}
}

// startRelease requires r's lock. rest is the time of the AlarmRest before the release, or nil.
func (t *Tunnel) startRelease(r *room.Room, epoch wire.Epoch, rest *int64) {
	hasSessions := false
	if h := hostedRoomOf(r); h != nil && h.epoch == epoch {
		hasSessions = len(h.sessions) > 0
		h.returnRequests(t)
	}
	if r.Frozen() {
		return
	}
	release := func(ctx context.Context) { t.release(ctx, r.ID, epoch) }
	if rest != nil {
		release = t.prepareRest(r.ID, epoch, *rest)
	}
	t.owner.freezeWhile(r, nil, func(ctx context.Context) {
		t.failures.await(ctx, r.ID)
		if hasSessions {
			t.reserveVersion(ctx, r.ID, epoch)
		}
		t.forgetHomeIfDeleted(ctx, r.ID, epoch)
		release(ctx)
	})
}

// untaint records that the backend has dropped its stale copy of a room that has moved.
func (t *Tunnel) untaint(id wire.RoomID, row room.Row) {
	if row.Taint != t.backend.Name {
		t.env.Stats.DroppedNotOwner.Add(1)
		return
	}
	t.owner.proposeOnce(proposal{command: "untaint", key: t.key(id)}, func(ctx context.Context) error {
		return t.env.Placer.Untaint(ctx, t.backend.App, id, t.backend.Name)
	})
}
