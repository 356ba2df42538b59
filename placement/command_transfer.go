package placement

import "github.com/trunkline-edge/trunkline/wire"

// TransferLevel is the feature level from which rooms can move on command.
const TransferLevel = 2

// Transfer reassigns a firm row after its live backend has saved and released the room. The row's epoch must equal Expect.
// The old backend keeps no copy, so Row.Taint does not change. The outcome is NoBackend if the target is gone, belongs to
// another app or lacks the room's required version.
type Transfer struct {
	App    wire.AppID
	Room   wire.RoomID
	Expect wire.Epoch
	To     wire.BackendID
}

func (*Transfer) Kind() Kind { return KindTransfer }

func (*Transfer) NeedsLevel() uint16 { return TransferLevel }

func (t *Transfer) append(dst []byte) []byte { return (*Move)(t).append(dst) }

func (t *Transfer) decode(r *reader) { (*Move)(t).decode(r) }

func (t *Transfer) apply(c *tableState, index uint64) Result {
	_, row, known := c.findRow(t.App, t.Room)
	switch {
	case c.level < TransferLevel:
		return Result{Outcome: Refused}
	case !known || row.epoch != t.Expect || row.flags&unconfirmedFlags != 0 || c.backends.get(row.backend).Gone:
		return Result{Outcome: Stale}
	case row.epoch == wire.MakeEpoch(c.cluster.Generation, index):
		return Result{Outcome: Again}
	}
	slot, ok := c.liveSlot(t.To)
	if !ok {
		return Result{Outcome: NoBackend}
	}
	from, to := c.backends.get(row.backend), c.backends.get(slot)
	if to.App != t.App || row.flags&flagVersionRequired != 0 && to.Version != from.Version {
		return Result{Outcome: NoBackend}
	}
	return Result{Outcome: Done, Epoch: c.assignRow(t.App, row, slot, index)}
}
