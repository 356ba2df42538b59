package placement

import "github.com/trunkline-edge/trunkline/wire"

// FailuresLevel is the feature level from which the log records the failures of handlers.
const FailuresLevel = 4

// ReportFailure is the command that tells every node that a room's handler has failed. It does not change the table, and only causes the
// event HandlerFailed. It needs no row, because a room that has failed to start may already have been removed.
type ReportFailure struct {
	App     wire.AppID
	Room    wire.RoomID
	Epoch   wire.Epoch
	Handler wire.Handler
}

func (*ReportFailure) Kind() Kind { return KindReportFailure }

func (*ReportFailure) NeedsLevel() uint16 { return FailuresLevel }

func (f *ReportFailure) layout(c *codec) {
	c.app(&f.App).room(&f.Room).epoch(&f.Epoch).u16((*uint16)(&f.Handler))
}

func (f *ReportFailure) apply(c *tableState, _ uint64) Result {
	if c.level < FailuresLevel {
		return Result{Outcome: Refused}
	}
	c.report(Event{Kind: HandlerFailed, App: f.App, Room: f.Room, Epoch: f.Epoch, Handler: f.Handler})
	return Result{Outcome: Done}
}
