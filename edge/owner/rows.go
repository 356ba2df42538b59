package owner

import (
	"context"
	"time"

	"github.com/trunkline-edge/trunkline/edge/client"
	"github.com/trunkline-edge/trunkline/edge/room"
	"github.com/trunkline-edge/trunkline/wire"
)

// proposal identifies a row change that runs in the background.
type proposal struct {
	command string
	key     room.Key
	epoch   wire.Epoch
	backend wire.BackendID
}

// proposeOnce runs commit in the background, unless the same proposal is in progress. This keeps a backend from causing one
// commit per frame.
func (o *Owner) proposeOnce(p proposal, commit func(ctx context.Context) error) {
	if !o.proposing.Acquire(p, 1) {
		return
	}
	o.env.Go(func(ctx context.Context) {
		defer o.proposing.Release(p)
		if err := commit(ctx); err != nil {
			o.env.LogFailedProposal(p.command, p.key.App, p.key.ID, err)
		}
	})
}

// ConfirmRow records in the table that the backend has the room. The commit runs in the background.
func (o *Owner) ConfirmRow(key room.Key, epoch wire.Epoch) {
	o.mu.Lock()
	delete(o.tentative, key)
	o.mu.Unlock()
	o.proposeOnce(proposal{command: "confirm", key: key, epoch: epoch}, func(ctx context.Context) error {
		return o.env.Placer.Confirm(ctx, key.App, key.ID, epoch)
	})
}

// dropStrayFrame handles a frame for a room without sessions. Such frames are expected just after the last session has left.
func (t *Tunnel) dropStrayFrame(id wire.RoomID, epoch wire.Epoch) {
	row, hasEpoch := t.row(id), t.backend.Epochs
	if row.Backend != t.Backend || hasEpoch && row.Epoch != epoch {
		t.env.Stats.DroppedNotOwner.Add(1)
		if hasEpoch {
			t.Disown(id, epoch)
		}
		return
	}
	t.env.Stats.DroppedNoSession.Add(1)
	if row.Tentative {
		t.owner.ConfirmRow(t.key(id), row.Epoch)
	}
}

// freezeWhile pauses the room's sessions and joins while commit runs in the background. Afterwards, it rejects the waiting
// joins if refusal is not nil. The caller must hold r's lock.
func (o *Owner) freezeWhile(r *room.Room, refusal *client.Refusal, commit func(ctx context.Context)) {
	r.Freeze()
	r.AfterUnlock(func() {
		o.env.Go(func(ctx context.Context) {
			defer r.Update(func() { r.Unfreeze(refusal) })
			commit(ctx)
		})
	})
}

func (o *Owner) removeRow(r *room.Room, epoch wire.Epoch, refusal *client.Refusal) {
	o.freezeWhile(r, refusal, func(ctx context.Context) {
		if err := o.env.Placer.Remove(ctx, r.App, r.ID, epoch); err != nil {
			o.env.LogFailedProposal("remove", r.App, r.ID, err)
			return
		}
		o.env.Stats.RowsRemoved.Add(1)
	})
}

// removeUnknownRoom removes the tentative row of a room that its backend did not find, unless the room still has sessions.
func (o *Owner) removeUnknownRoom(key room.Key, epoch wire.Epoch) {
	o.rooms.Update(key, func(r *room.Room) {
		if h := hostedRoomOf(r); r.Frozen() || o.rooms.Row(key).Epoch != epoch || h != nil && len(h.sessions) > 0 {
			return
		}
		o.rooms.Deny(key)
		o.removeRow(r, epoch, room.Refusal(wire.CodeRoomNotFound))
	})
}

// ExpireIfTentative schedules the removal of a tentative row, in case the room is still unused after Config.TentativeTTL. If
// the room's backend is on a peer, that peer removes the row instead.
func (o *Owner) ExpireIfTentative(key room.Key, row room.Row) {
	if row.Tentative && !o.Remote.IsPeer(row.Node) {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.tentative[key] = time.Now().Add(o.env.Config.TentativeTTL)
	}
}

func (o *Owner) expireTentativeRows() {
	var expired []room.Key
	now := time.Now()
	o.mu.Lock()
	for key, deadline := range o.tentative {
		if now.After(deadline) {
			expired = append(expired, key)
			delete(o.tentative, key)
		}
	}
	o.mu.Unlock()
	for _, key := range expired {
		o.rooms.Update(key, func(r *room.Room) {
			row := o.rooms.Row(key)
			if row.Tentative && !o.Remote.IsPeer(row.Node) && r.Hosted == nil && !r.HasClients() && !r.Frozen() {
				o.removeRow(r, row.Epoch, nil)
			}
		})
	}
}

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

// RemoveRoom closes the room's clients with wire.CodeRoomNotFound, and deletes its row. The backend learns nothing of it.
func (h *HostedRoom) RemoveRoom() {
	o, r, refusal := h.owner, h.room, room.Refusal(wire.CodeRoomNotFound)
	if h.ended.Load() || r.Frozen() {
		return
	}
	o.rooms.Deny(r.Key)
	for _, s := range h.sessions {
		s.Discard()
		s.Kick(refusal.Code, refusal.Reason)
	}
	o.freezeWhile(r, refusal, func(ctx context.Context) {
		if err := o.env.Placer.Release(ctx, r.App, r.ID, h.epoch); err != nil {
			o.env.LogFailedProposal("release", r.App, r.ID, err)
		}
	})
}
