package placement

import "github.com/trunkline-edge/trunkline/wire"

// FinalCreateLevel is the feature level from which a create commits the room's row as confirmed, before the backend has accepted the
// room. If the create then fails, Abandon removes the row.
const FinalCreateLevel = 5

// Abandon is the command that removes the row of a room whose create has failed, together with its reminder. Unlike Release, it writes no
// memo, and drops a home that only this create has given the room. The outcome is Stale if the row has another epoch. Removing a missing
// row succeeds.
type Abandon struct {
	App   wire.AppID
	Room  wire.RoomID
	Epoch wire.Epoch
}

func (*Abandon) Kind() Kind { return KindAbandon }

func (*Abandon) NeedsLevel() uint16 { return FinalCreateLevel }

func (a *Abandon) layout(c *codec) { c.app(&a.App).room(&a.Room).epoch(&a.Epoch) }

func (a *Abandon) apply(c *tableState, index uint64) Result {
	if c.level < FinalCreateLevel {
		return Result{Outcome: Refused}
	}
	e, row, known := c.findRow(a.App, a.Room)
	// Remove the room's reminder before its row, because removing an app's last row may drop the app from the table, which a leftover
	// reminder would prevent.
	if known && row.epoch == a.Epoch && row.epoch != wire.MakeEpoch(c.cluster.Generation, index) {
		c.removeReminder(e, a.Room)
	}
	return c.removeRow(a.App, row, known, false, a.Epoch, index)
}
