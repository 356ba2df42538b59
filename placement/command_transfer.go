package placement

import "github.com/trunkline-edge/trunkline/wire"

// TransferLevel is the feature level from which rooms can move on command.
const TransferLevel = 2

// Transfer is the command that assigns a confirmed row to another backend in a new epoch, after its live backend has saved and released the
// room. The row's epoch must equal Expect. Gen must be the old backend's generation, because a backend that has reattached may have loaded
// the room again. The old backend keeps no copy, so Row.Taint does not change. The outcome is NoBackend if the target is gone, belongs to
// another app or lacks the room's required version.
type Transfer struct {
	App    wire.AppID
	Room   wire.RoomID
	Expect wire.Epoch
	To     wire.BackendID
	Gen    wire.Gen
}

func (*Transfer) Kind() Kind { return KindTransfer }

func (*Transfer) NeedsLevel() uint16 { return TransferLevel }

func (t *Transfer) layout(c *codec) {
	c.app(&t.App).room(&t.Room).epoch(&t.Expect).backend(&t.To).gen(&t.Gen)
}

func (t *Transfer) apply(c *tableState, index uint64) Result {
	_, row, known := c.findRow(t.App, t.Room)
	switch {
	case c.level < TransferLevel:
		return Result{Outcome: Refused}
	case !known || row.epoch != t.Expect || row.flags&unconfirmedFlags != 0 || c.backends.get(row.backend).Gone:
		return Result{Outcome: Stale}
	case c.backends.get(row.backend).Gen != t.Gen:
		return Result{Outcome: Stale}
	case row.epoch == wire.MakeEpoch(c.cluster.Generation, index):
		// This log entry has already assigned the row, so a transfer in the same entry could not raise its epoch.
		return Result{Outcome: Again}
	}

	slot, ok := c.liveSlot(t.To)
	if !ok {
		return Result{Outcome: NoBackend}
	}
	from, to := c.backends.get(row.backend), c.backends.get(slot)
	lacksVersion := row.flags&flagVersionRequired != 0 && to.Version != from.Version
	if to.App != t.App || lacksVersion {
		return Result{Outcome: NoBackend}
	}

	return Result{Outcome: Done, Epoch: c.assignRow(t.App, row, slot, index)}
}

// ReleaseAttached is the command that deletes a room's row as Release does, for a backend that has asked for that on its tunnel of
// generation Gen. The outcome is Stale if the backend has reattached, because it may then have loaded the room again.
type ReleaseAttached struct {
	Release
	Gen wire.Gen
}

func (*ReleaseAttached) Kind() Kind { return KindReleaseAttached }

func (*ReleaseAttached) NeedsLevel() uint16 { return TransferLevel }

func (l *ReleaseAttached) layout(c *codec) {
	l.Release.layout(c)
	c.gen(&l.Gen)
}

func (l *ReleaseAttached) apply(c *tableState, index uint64) Result {
	if c.level < TransferLevel {
		return Result{Outcome: Refused}
	}
	if _, row, known := c.findRow(l.App, l.Room); known && c.backends.get(row.backend).Gen != l.Gen {
		return Result{Outcome: Stale}
	}
	return l.Release.apply(c, index)
}
