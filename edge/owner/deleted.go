package owner

import (
	"context"

	"github.com/trunkline-edge/trunkline/placement"
	"github.com/trunkline-edge/trunkline/wire"
)

// This file keeps a deleted room from passing its home on to the next room of that name.

// RoomDeleted implements tunnel.DeletionSink.
func (t *Tunnel) RoomDeleted(id wire.RoomID, epoch wire.Epoch) {
	if t.isAssigned(id, epoch) {
		t.alarms.update(id, epoch, func(a *alarmState) { a.deleted = true })
	}
}

// forgetHomeIfDeleted precedes a room's release. It commits nothing if the table would keep no home anyway.
func (t *Tunnel) forgetHomeIfDeleted(ctx context.Context, id wire.RoomID, epoch wire.Epoch) {
	deleted := false
	t.alarms.ifKnown(id, epoch, func(a *alarmState) { deleted = a.deleted })
	if !deleted || !t.env.Table.KeepsHome(t.backend.App, id) {
		return
	}
	if err := t.env.Placer.SetHomes(ctx, []placement.SetHome{{App: t.backend.App, Room: id, Epoch: epoch}}); err != nil {
		t.env.LogFailedProposal("set home", t.backend.App, id, err)
	}
}
